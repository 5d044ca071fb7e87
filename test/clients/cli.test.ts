// The command `moldau`, each time in a process of its own. Tests flags, exit codes, the messages for errors, the line
// that says that the broker is ready, and how SIGINT and SIGTERM stop the broker.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { test } from 'tap'
import { settingsAsMarkdown } from '../../broker/config/listing.ts'
import { VERSION } from '../../broker/version.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { freePorts, listen } from '../harness/ports.ts'
import { startMoldau } from '../harness/processes.ts'
import { shows } from '../harness/shows.ts'
import { isLinux, withSlashes } from '../systems.ts'

const run = (args: string[], cwd?: string, env: Record<string, string> = {}) => startMoldau(args, { cwd, env })

const LOCAL = ['--set', 'listeners=PLAINTEXT://127.0.0.1:0', '--set', 'moldau.http.listener=127.0.0.1:0']

test('moldau prints its help and its version, and one line for an invalid command', async t => {
  const [help, version, none, flag, word, set, unknown] = await Promise.all(
    [['--help'], ['--version'], [], ['start', '--nope'], ['begin'], ['start', '--set', 'x'], ['start', 'a', 'b']].map(
      args => run(args).ended
    )
  )
  shows(t, help, { code: 0, out: /start \[options\] \[FILE\]/, err: '' })
  t.notMatch((await run(['start', '--help']).ended).out, /default: \[\]/)
  shows(t, version, { code: 0, out: `${VERSION}\n` })
  t.equal(VERSION, JSON.parse(readFileSync('package.json', 'utf8')).version)
  t.equal(none!.code, 2)
  shows(t, flag, {
    code: 2,
    out: '',
    err: /^moldau: unknown option '--nope'; moldau start --help lists the options\n$/
  })
  shows(t, word, { code: 2, err: /^moldau: unknown command 'begin'; moldau --help lists the commands\n$/ })
  shows(t, set, { code: 2, err: /^moldau: .*'x' is invalid\. It must be key=value\.\n$/ })
  shows(t, unknown, { code: 2, err: /^moldau: too many arguments.*\n$/ })
})

test('moldau config lists the settings as text, as JSON, and as the documented page', async t => {
  const [text, json] = await Promise.all([run(['config', 'retention.m']).ended, run(['config', '--json']).ended])
  t.match(text!.out, /^log\.retention\.ms=\n {4}a long of at least 1, or -1; cluster-wide\. How long/m)
  shows(
    t,
    JSON.parse(json!.out).find((each: { name: string }) => each.name === 'num.partitions'),
    {
      scope: 'broker',
      type: 'int',
      default: '1',
      change: 'read-only'
    }
  )
  t.equal(
    readFileSync('docs/reference/settings.md', 'utf8'),
    settingsAsMarkdown(),
    'docs/reference/settings.md is the output of moldau config --markdown'
  )
})

test('moldau start with invalid settings prints one line, exits with code 1, and leaves no files', async t => {
  const directory = temporaryDirectory({ 'bad.properties': 'node.id=1\nnum.partitions=many\n' })
  const cases: [string[], RegExp][] = [
    [['start', 'nowhere.properties'], /^moldau: settings file nowhere\.properties: there is no such file\n$/],
    [['start', '.'], /^moldau: settings file \.: it is a directory\n$/],
    [
      ['start', 'bad.properties'],
      /^moldau: bad\.properties:2: num\.partitions=many: not a whole number; expected an int of at least 1\n$/
    ],
    [
      ['start', '--set', 'num.partitons=1'],
      /^moldau: --set: unknown setting num\.partitons; did you mean num\.partitions\?\n$/
    ],
    [['start', '--set', 'log.dirs=/a,/a/'], /^moldau: .*is named twice\n$/]
  ]
  for (const [args, err] of cases) shows(t, await run(args, directory).ended, { code: 1, out: '', err }, args.join(' '))
  t.notOk(existsSync(`${directory}/moldau-data`))
})

test('moldau start without a file starts a broker, prints its address, and stops cleanly', async t => {
  const directory = temporaryDirectory()
  const broker = run(['start', ...LOCAL], directory)
  const { input: out } = await broker.prints(/readyz/)
  t.match(
    out,
    /^moldau \S+ is ready on 127\.0\.0\.1:\d+\n {2}data {4}(\/|\w:).*[\\/]moldau-data\n {2}try it {2}in another terminal:\n {10}moldau topic create orders --if-not-exists -b 127\.0\.0\.1:\d+\n/
  )
  const url = /http:\S+readyz/.exec(out)?.[0] ?? ''
  t.equal((await fetch(url)).status, 200)
  if (isLinux) {
    const threads = Number(/Threads:\s+(\d+)/.exec(readFileSync(`/proc/${broker.pid}/status`, 'utf8'))?.[1])
    t.ok(threads > 20, `${threads} threads: the thread pool has its 16 threads`)
  }
  broker.child.kill('SIGINT')
  shows(t, await broker.ended, { code: 0, out: /moldau has stopped\n$/ })
  t.ok(existsSync(`${directory}/moldau-data/.kafka_cleanshutdown`))
})

test('moldau start continues when the process that reads its output has ended', async t => {
  const broker = run(['start', ...LOCAL], temporaryDirectory())
  broker.child.stdout?.destroy()
  await broker.logs(/broker-started/)
  broker.child.kill('SIGTERM')
  t.equal((await broker.ended).code, 0)
})

test('moldau start refuses a port in use, a data directory in use, and the data directory of another node', async t => {
  const directory = temporaryDirectory({ 'not-a-directory': '' })
  const first = run(['start', ...LOCAL], directory)
  const port = Number((await first.prints(/127\.0\.0\.1:(\d+).*readyz/s))[1])
  const locked = await run(['start', ...LOCAL], directory).ended
  shows(t, locked, { code: 1, out: '', err: /^moldau: .*another process.*\n$/m })
  t.equal(locked.err.split('\n').filter(line => line.startsWith('moldau: ')).length, 1)
  const taken = run(
    ['start', ...LOCAL, '--set', `listeners=PLAINTEXT://127.0.0.1:${port}`, '--set', 'log.dirs=other'],
    directory
  )
  shows(t, await taken.ended, { code: 1, out: '', err: new RegExp(`^moldau: .*${port}.*\n$`, 'm') })
  first.child.kill('SIGTERM')
  t.equal((await first.ended).code, 0)
  shows(t, await run(['start', ...LOCAL, '--set', 'node.id=2'], directory).ended, { code: 1, err: /^moldau: .*\n$/m })
  shows(t, await run(['start', ...LOCAL, '--set', 'log.dirs=not-a-directory'], directory).ended, {
    code: 1,
    err: /^moldau: .*not-a-directory.*\n$/m
  })
  if (!isLinux) return
  // The parent of this directory exists, but nothing can be created in that parent.
  shows(t, await run(['start', ...LOCAL, '--set', 'log.dirs=/proc/moldau'], directory).ended, {
    code: 1,
    err: /^moldau: .*\n$/m
  })
})

test('moldau start with an HTTP port in use prints a warning and starts the broker', async t => {
  const directory = temporaryDirectory()
  const other = createServer()
  t.teardown(() => other.close())
  const port = await listen(other)
  const args = ['start', ...LOCAL, '--set', `moldau.http.listener=127.0.0.1:${port}`]
  const broker = run([...args, '--set', 'moldau.log.level=warn'], directory)
  await broker.prints(/Ctrl-C/)
  broker.child.kill('SIGTERM')
  const { code, err } = await broker.ended
  t.equal(code, 0)
  t.match(err, /^\{"level":"warn",.*"msg":"no-http"\}$/m)
  // A slow machine causes further warnings.
  t.match(err, /^(\{"level":"warn",.*\n)+$/, 'at moldau.log.level=warn all lines are warnings')
})

test('moldau start accepts a settings file of Kafka, with one warning for each setting without an effect', async t => {
  const directory = temporaryDirectory()
  writeFileSync(
    `${directory}/server.properties`,
    `process.roles=broker,controller\nnode.id=5\ncontroller.quorum.voters=5@127.0.0.1:19092\n` +
      `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\ncontroller.listener.names=CONTROLLER\n` +
      `log.dirs=${withSlashes(directory)}/data\nnum.io.threads=4\nlog.retention.hour=1\n`
  )
  const broker = run(['start', 'server.properties', '--set', 'num.partitions=3'], directory, {
    KAFKA_HEAP_OPTS: '-Xmx1g'
  })
  const { input: out } = await broker.prints(/Ctrl-C/)
  t.notMatch(out, /http:/, 'with a settings file the HTTP listener is off')
  broker.child.kill('SIGTERM')
  const { code, err } = await broker.ended
  t.equal(code, 0)
  t.strictSame(
    err
      .split('\n')
      .filter(line => line.includes('"settings"'))
      .map(line => JSON.parse(line).warning),
    [
      'server.properties:8: unknown setting log.retention.hour; did you mean log.retention.hours?',
      'without effect: num.io.threads (a single event loop does the work of these threads)'
    ]
  )
})

test('moldau format prepares a directory as Kafka does, and refuses a directory of another cluster', async t => {
  const directory = temporaryDirectory({
    'node.properties': 'node.id=5\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs=data\n',
    'other.properties': 'node.id=6\nlog.dirs=data\n',
    'foreign.properties': 'node.id=5\nlog.dirs=foreign\n',
    'three.properties':
      'node.id=5\nlog.dirs=three\ncontroller.quorum.voters=5@a:1,6@b:1\nlisteners=PLAINTEXT://:9092,C://a:1\ncontroller.listener.names=C\n',
    foreign: { 'orders-0': {} }
  })
  t.match((await run(['random-uuid']).ended).out, /^[\w-]{22}\n$/)
  const format = (file: string, ...more: string[]) =>
    run(['format', '-t', '5L6g3nShT-eMCtK--X86sw', '-c', `${file}.properties`, ...more], directory).ended
  shows(t, await format('node'), {
    code: 0,
    out: 'formatted log directory data for node 5 of cluster 5L6g3nShT-eMCtK--X86sw\n'
  })
  t.strictSame(
    readdirSync(`${directory}/data`).sort(),
    ['__cluster_metadata-0', 'meta.properties'],
    "the same files as after Kafka's format command"
  )
  const again = await Promise.all([
    format('node'),
    format('node', '--ignore-formatted'),
    format('other', '-g'),
    format('foreign'),
    format('three', '--standalone'),
    run(['format', '-g', '-t', 'another', '-c', 'node.properties'], directory).ended,
    run(['format', '-t', 'a b', '-c', 'node.properties'], directory).ended,
    run(['format', '-t', 'x'], directory).ended
  ])
  shows(t, again[0], { code: 1, err: /^moldau: log directory data: it is formatted already; --ignore-formatted/ })
  shows(t, again[1], { code: 0, out: 'log directory data is formatted already\n' })
  shows(t, again[2], { code: 1, err: /^moldau: .*it belongs to node 5, this is node 6/ })
  shows(t, again[3], { code: 1, err: /^moldau: .*it holds orders-0 but no meta\.properties/ })
  shows(t, again[4], { code: 1, err: /^moldau: --standalone: controller\.quorum\.voters names/ })
  shows(t, again[5], {
    code: 1,
    err: /^moldau: .*it belongs to cluster 5L6g3nShT-eMCtK--X86sw, this is cluster another/
  })
  shows(t, again[6], { code: 1, err: /^moldau: --cluster-id a b: use only letters/ })
  shows(t, again[7], { code: 2, err: /^moldau: required option '-c, --config <FILE>' not specified/ })
  const broker = run(['start', 'node.properties'], directory)
  await broker.prints(/Ctrl-C/)
  await broker.logs(/"clusterId":"5L6g3nShT-eMCtK--X86sw"/)
  broker.child.kill('SIGTERM')
  t.equal((await broker.ended).code, 0, 'the broker starts with the formatted directory')
})

test('a node that waits for other nodes logs their ids, is live but not ready, and can be stopped', async t => {
  const directory = temporaryDirectory()
  const [own, other, http] = await freePorts(3)
  const settings = {
    'node.id': '1',
    'controller.quorum.voters': `1@127.0.0.1:${own},2@127.0.0.1:${other}`,
    listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${own}`,
    'controller.listener.names': 'CONTROLLER',
    'moldau.http.listener': `127.0.0.1:${http}`
  }
  const flags = Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`])
  const broker = run(['start', ...flags], directory)
  await broker.logs(/"http-open"/)
  const ask = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${http}${path}`)
    return [response.status, await response.text()]
  }
  t.strictSame(await ask('/livez'), [200, '{"status":"live"}'], 'a waiting node is alive')
  t.strictSame(await ask('/readyz'), [503, '{"status":"not ready","why":"starting"}'])
  t.equal((await ask('/metrics'))[0], 200)
  await broker.logs(/"start-waits"/)
  broker.child.kill('SIGTERM')
  const { code, out, err } = await broker.ended
  t.strictSame([code, out], [0, 'moldau has stopped\n'])
  t.match(
    err,
    new RegExp(
      `"why":"waiting for the metadata quorum: voter 2 at 127\\.0\\.0\\.1:${other}: connection refused; ` +
        'a new cluster needs all 2 voters at its first start","seconds":\\d+'
    )
  )
})
