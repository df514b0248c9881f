# Rails's cache store and Rack::Attack, as their documentation uses them.
# usage: ruby_checks.rb CHECK strong|eventual URL URL URL
require 'active_support'
require 'active_support/cache/redis_cache_store'
require 'rack'
require 'rack/attack'

CHECK, MODE, *URLS = ARGV

def expect(found, expected)
  raise "expected #{expected.inspect}, found #{found.inspect}" unless found == expected
end

# In a strong namespace the first read must be right. In an eventual one, the nodes get time to converge.
def settle(expected)
  deadline = Time.now + (MODE == 'eventual' ? 30 : 0)
  sleep 0.01 until (found = yield) == expected || Time.now >= deadline
  expect(found, expected)
end

def rails_cache
  first, second, third = URLS.map do |url|
    ActiveSupport::Cache::RedisCacheStore.new(url: url, read_timeout: 30, error_handler: ->(exception:, **) { raise exception })
  end
  expect(first.fetch('home', expires_in: 600) { 'computed' }, 'computed')
  first.write_multi({ 'page:1' => 1, 'page:2' => [2] })
  settle({ 'home' => 'computed', 'page:2' => [2] }) { second.read_multi('home', 'page:2', 'absent') }
  expect([first, second, third].map { |cache| cache.increment('count', 1, expires_in: 600) }, [1, 2, 3]) if MODE == 'strong'
  second.delete_matched('page:*')
  settle([false, true]) { [third.exist?('page:1'), third.exist?('home')] }
  third.clear
  settle(nil) { first.read('home') }
end

def rack_attack
  # Windows are aligned with the clock, so a long one does not end during the check.
  Rack::Attack.throttle('requests', limit: 5, period: 1_000_000_000) { 'ann' }
  app = Rack::MockRequest.new(Rack::Attack.new(->(_) { [200, {}, []] }))
  statuses = (URLS * 3).map do |url|
    Rack::Attack.cache.store = Redis.new(url: url)
    app.get('/').status
  end
  expect(statuses, [200] * 5 + [429] * 4)
end

send(CHECK)
