<?php
// PHP's session handler, and Symfony's and Laravel's caches and locks, as their documentation uses them.
// usage: php_checks.php CHECK strong|eventual URL URL URL

[, $check, $mode] = $argv;
$urls = array_slice($argv, 3);

// The session handler reports most failures only as warnings.
set_error_handler(fn ($level, $message) => throw new ErrorException($message), E_WARNING | E_NOTICE);

function expect($found, $expected)
{
    if ($found !== $expected) {
        throw new Exception('expected ' . json_encode($expected) . ', found ' . json_encode($found));
    }
}

// In a strong namespace the first read must be right. In an eventual one, the nodes get time to converge.
function settle(callable $read, $expected)
{
    $until = microtime(true) + ($GLOBALS['mode'] === 'eventual' ? 30 : 0);
    while (($found = $read()) !== $expected && microtime(true) < $until) {
        usleep(10000);
    }
    expect($found, $expected);
}

function address(string $url): array
{
    $parts = parse_url($url);
    return ['host' => $parts['host'], 'port' => $parts['port'], 'database' => (int) substr($parts['path'], 1)];
}

function connect(string $url): Redis
{
    $address = address($url);
    $redis = new Redis();
    $redis->connect($address['host'], $address['port']);
    $redis->select($address['database']);
    return $redis;
}

// One request of the browser with the session ID "browser". Returns what `$handle` returns.
function visit(string $url, callable $handle)
{
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', vsprintf('tcp://%s:%d?database=%d', address($url)));
    session_id('browser');
    expect(session_start(['use_cookies' => 0, 'cache_limiter' => '', 'gc_maxlifetime' => 600]), true);
    $result = $handle();
    session_write_close();
    return $result;
}

function php_sessions(array $urls)
{
    $key = 'PHPREDIS_SESSION:browser';
    $clients = array_map('connect', $urls);
    visit($urls[0], fn () => $_SESSION['user'] = 'ann');
    settle(fn () => $clients[1]->exists($key) + $clients[2]->exists($key), 2);
    // A request that changes nothing only refreshes the TTL.
    expect($clients[1]->expire($key, 100), true);
    expect(visit($urls[1], fn () => $_SESSION['user']), 'ann');
    settle(fn () => $clients[0]->ttl($key) > 100, true);
    expect(visit($urls[2], 'session_destroy'), true);
    settle(fn () => array_map(fn ($client) => $client->exists($key), $clients), [0, 0, 0]);
}

function php_session_locking(array $urls)
{
    $lock = 'PHPREDIS_SESSION:browser_LOCK';
    $observer = connect($urls[0]);
    ini_set('redis.session.locking_enabled', '1');
    ini_set('redis.session.lock_expire', '60');
    foreach ($urls as $number => $url) {
        $visits = visit($url, function () use ($observer, $lock) {
            expect($observer->exists($lock), 1);
            return $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
        });
        expect($visits, $number + 1);
        expect($observer->exists($lock), 0);
    }
}

function symfony_cache(array $urls)
{
    require 'Symfony/Component/Cache/autoload.php';
    $adapter = Symfony\Component\Cache\Adapter\RedisAdapter::class;
    [$first, $second, $third] = array_map(fn ($url) => new $adapter($adapter::createConnection($url), 'app', 600), $urls);
    expect($first->get('home', fn () => 'computed'), 'computed');
    expect($first->save($first->getItem('user')->set(['name' => 'ann'])), true);
    settle(fn () => [$second->getItem('home')->get(), $second->getItem('user')->get()], ['computed', ['name' => 'ann']]);
    expect($second->deleteItem('home'), true);
    settle(fn () => [$third->hasItem('home'), $third->hasItem('user')], [false, true]);
    expect($third->clear(), true);
    settle(fn () => $first->hasItem('user'), false);
}

function laravel_cache(array $urls)
{
    require 'Illuminate/Cache/autoload.php';
    require 'Illuminate/Redis/autoload.php';
    [$first, $second, $third] = array_map(function ($url) {
        $redis = new Illuminate\Redis\RedisManager(null, 'phpredis', ['default' => address($url)]);
        return new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis));
    }, $urls);
    expect($first->putMany(['a' => 'x', 'b' => [2]], 600), true);
    expect($second->many(['a', 'b', 'c']), ['a' => 'x', 'b' => [2], 'c' => null]);
    expect([$second->add('c', 'y', 600), $third->add('c', 'z', 600)], [true, false]);

    $lock = $first->lock('job', 60);
    expect([$lock->get(), $second->lock('job', 60)->get(), $second->lock('job', 60)->release()], [true, false, false]);
    expect([$lock->release(), $third->lock('job', 60)->get()], [true, true]);

    $attempt = fn ($cache) => (new Illuminate\Cache\RateLimiter($cache))->attempt('ann', 2, fn () => true, 600);
    expect(array_map($attempt, [$first, $second, $third]), [true, true, false]);
    expect([$first->flush(), $second->get('a')], [true, null]);
}

// The first word of the exception.
function thrown(callable $call): string
{
    try {
        return 'nothing, and returned ' . json_encode($call());
    } catch (RedisException $error) {
        return strtok($error->getMessage(), ' ');
    }
}

// `cache:clear` with Laravel's default database for the cache, and with the settings of docs/use/clients.md.
function laravel_cache_database(array $urls)
{
    require_once 'Illuminate/Cache/autoload.php';
    require_once 'Illuminate/Redis/autoload.php';
    $store = fn ($user, $database) => new Illuminate\Cache\RedisStore(new Illuminate\Redis\RedisManager(null, 'phpredis', [
        'default' => ['database' => $database, 'password' => [$user, 'any']] + address($urls[0])]));
    $admin = connect($urls[0]);
    array_map(fn ($name) => $admin->rawCommand('NS.CREATE', $name, 'strong'), ['shop', 'shop-cache']);
    $stores = array_map(fn ($name) => $store("app@$name", 0), ['eventual', 'shop', 'shop-cache']);
    array_map(fn ($one) => $one->put('key', 'kept', 600), $stores);
    expect(thrown(fn () => $store('app@shop', 1)->flush()), 'NOPERM');
    $stores[2]->flush();
    expect(array_map(fn ($one) => $one->get('key'), $stores), ['kept', 'kept', null]);
}

function phpredis_refusals(array $urls)
{
    $writes = [
        fn ($redis) => $redis->rPush('queue', 'job'),
        fn ($redis) => $redis->zAdd('later', 1, 'job'),
        fn ($redis) => $redis->publish('events', 'x'),
        fn ($redis) => $redis->pfAdd('visitors', ['ann']),
        fn ($redis) => $redis->geoAdd('places', 1, 2, 'here'),
        fn ($redis) => $redis->sMove('from', 'to', 'x'),
        fn ($redis) => $redis->bitOp('OR', 'c', 'a', 'b'),
        fn ($redis) => $redis->move('key', 1),
        fn ($redis) => $redis->rawCommand('JSON.SET', 'key', '$', '1'),
        fn ($redis) => $redis->eval("return redis.call('rpush', KEYS[1], 'job')", ['queue'], 1),
        fn ($redis) => $redis->eval("return redis.pcall('zcard', KEYS[1])", ['later'], 1),
    ];
    foreach ($writes as $number => $write) {
        $forms = [$write, fn ($redis) => $write($redis->multi())->exec(), fn ($redis) => $write($redis->pipeline())->exec()];
        expect([$number, array_map(fn ($form) => thrown(fn () => $form(connect($urls[0]))), $forms)], [$number, array_fill(0, 3, 'UNSUPPORTED')]);
    }
    $redis = connect($urls[1]);
    expect(thrown(fn () => $redis->eval('while true do end')), 'TOOBIG');
    expect(thrown(fn () => $redis->select(9)), 'NONAMESPACE');
    expect([$redis->rawCommand('CLUSTER', 'INFO'), $redis->rawCommand('CLIENT', 'TRACKING', 'ON')], [false, false]);
}

// Calls `$step($url, $number)` on the nodes in turn, until 30 calls have succeeded after the leader was killed.
// Returns the URL of a survivor, the results of the calls that did not throw by their numbers, and the number of the others.
function through_failover(array $urls, callable $step): array
{
    stream_set_blocking(STDIN, false);
    [$done, $survivor] = [[], false];
    for ($number = 0, $left = 30; $left > 0; ++$number) {
        $survivor = $survivor ?: fgets(STDIN);
        try {
            $done[$number] = $step($urls[$number % 3], $number);
        } catch (RedisException) {
            usleep(10000);
            continue;
        }
        echo count($done) === 30 ? "running\n" : '';
        $left -= $survivor ? 1 : 0;
    }
    return [trim($survivor), $done, $number - count($done)];
}

function laravel_redis(string $url)
{
    require_once 'Illuminate/Cache/autoload.php';
    require_once 'Illuminate/Redis/autoload.php';
    return new Illuminate\Redis\RedisManager(null, 'phpredis', ['default' => address($url)]);
}

function laravel_throttle_failover(array $urls)
{
    $attempt = fn ($url, $limit) => laravel_redis($url)->throttle('job')->allow($limit)->every(3600)->block(0)
        ->then(fn () => true, fn () => false);
    [$survivor, $done, $failures] = through_failover($urls, fn ($url) => $attempt($url, 20));
    expect(array_values($done), array_pad(array_fill(0, 20, true), count($done), false));
    $count = (int) connect($survivor)->hGet('job', 'count');
    expect($count >= count($done) && $count <= count($done) + $failures, true);
    expect([$attempt($survivor, $count + 1), $attempt($survivor, $count + 1)], [true, false]);
}

// Laravel 8 keeps the keys of a tag in a set. Later versions use a sorted set.
function laravel_tags_failover(array $urls)
{
    $tagged = function ($url, $number) {
        $redis = laravel_redis($url);
        return (new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis)))->tags($number % 2 ? 'odd' : 'even');
    };
    [$survivor, $done] = through_failover($urls, fn ($url, $number) => expect($tagged($url, $number)->put("page$number", 'x', 600), true));
    $tagged($survivor, 1)->flush();
    $stored = array_map(fn ($key) => explode(':', $key)[1], connect($survivor)->keys('*:page*'));
    foreach (array_keys($done) as $number) {
        expect([in_array("page$number", $stored), $tagged($survivor, $number)->get("page$number")], $number % 2 ? [false, null] : [true, 'x']);
    }
}

$check($urls);
