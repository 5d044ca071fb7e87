// The commands for topics, settings, features and the state of a cluster. Each runs in a process of its own, as in a
// script.

import { spawnSync } from 'node:child_process'
import { type Test, test } from 'tap'
import { startBroker, startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { outputOf } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { missingTool } from '../../missing-tools.ts'
import { needsUnix } from '../../systems.ts'
import { type Result, run } from './command-process.ts'

type Run = (...args: string[]) => Promise<Result>

function runnerFor(bootstrap: string): Run {
  return (...args) => run({ bootstrap }, args)
}

async function brokerFor(t: Test): Promise<Run> {
  const broker = await startBroker()
  t.teardown(() => broker.stop())
  return runnerFor(broker.bootstrap)
}

test('moldau topic creates, describes, alters and deletes topics', async t => {
  const moldau = await brokerFor(t)
  shows(t, await moldau('topic', 'list'), { code: 0, out: /^There are no topics yet/ })
  const made = await moldau('topic', 'create', 'orders', 'payments', '-p', '3', '--set', 'retention.ms=7d', '--compact')
  t.strictSame(made, {
    code: 0,
    out: 'created orders with 3 partitions\ncreated payments with 3 partitions\n',
    err: ['orders', 'payments']
      .map(each => `moldau: retention.ms has no effect on topic ${each} unless cleanup.policy is compact,delete\n`)
      .join('')
  })
  shows(t, await moldau('topic', 'create', 'orders'), { code: 1, out: '', err: /^moldau: topic orders: .*exists.*\n$/ })
  t.equal((await moldau('topic', 'create', 'orders', '--if-not-exists')).code, 0)
  t.match(
    (await moldau('topic', 'describe', 'orders')).out,
    /^orders: cleanup.policy=compact, retention.ms=604800000\n/
  )
  t.equal((await moldau('topic', 'alter', 'orders', '-p', '4', '--unset', 'retention.ms')).code, 0)
  const [orders] = JSON.parse((await moldau('topic', 'describe', 'orders', '-o', 'json')).out)
  t.equal(orders.partitions.length, 4)
  t.strictSame(orders.partitions[0], { partition: 0, leader: 1, replicas: [1], isr: [1], start: 0, end: 0 })
  t.strictSame(orders.settings, [{ name: 'cleanup.policy', value: 'compact' }])
  const unknown = await moldau('topic', 'delete', 'payments', 'order')
  t.strictSame(unknown, { code: 1, out: '', err: "moldau: there is no topic 'order'; did you mean 'orders'?\n" })
  t.equal((await moldau('topic', 'delete', 'payments')).out, 'deleted payments\n')
  const [left, ...others] = JSON.parse((await moldau('topic', 'list', '-o', 'json')).out)
  t.strictSame([left, others], [{ topic: 'orders', partitions: 4, replicas: 1, outOfSync: 0 }, []])
})

test('moldau config reads, sets and deletes settings of topics, brokers and groups', async t => {
  const moldau = await brokerFor(t)
  await moldau('topic', 'create', 'orders')
  t.equal((await moldau('config', 'set', 'topic:orders', 'max.message.bytes=2MB')).code, 0)
  t.strictSame(JSON.parse((await moldau('config', 'get', 'topic:orders', '-o', 'json')).out), [
    { name: 'max.message.bytes', value: '2097152', source: 'this topic' }
  ])
  t.equal((await moldau('config', 'delete', 'topic:orders', 'max.message.bytes')).code, 0)
  t.match((await moldau('config', 'get', 'topic:orders', 'max.message.bytes')).out, /1048588 +default\n$/)
  t.equal((await moldau('config', 'set', 'broker', 'log.retention.ms=1h')).code, 0)
  t.match((await moldau('config', 'get', 'broker:1', 'log.retention.ms')).out, /3600000 +all brokers\n$/)
  shows(t, await moldau('config', 'get', 'topic:orders', 'retention'), { code: 1, err: /has no setting 'retention'/ })
  shows(t, await moldau('topic', 'create', 'huge', '--partitions', '1000000'), { code: 2, err: /from 1 to 999999\./ })
  shows(t, await moldau('config', 'get', 'orders'), { code: 2, err: /It must be topic:NAME/ })
  const misspelled = await Promise.all([
    moldau('config', 'set', 'broker', 'num.partitons=3'),
    moldau('config', 'delete', 'topic:orders', 'retention.m'),
    moldau('topic', 'alter', 'orders', '--set', 'retention.m=1h'),
    moldau('config', 'get', 'broker:7')
  ])
  shows(t, misspelled, [
    { code: 1, err: "moldau: there is no broker setting 'num.partitons'; did you mean 'num.partitions'?\n" },
    { code: 1, err: "moldau: there is no topic setting 'retention.m'; did you mean 'retention.ms'?\n" },
    { code: 1, err: "moldau: there is no topic setting 'retention.m'; did you mean 'retention.ms'?\n" },
    { code: 1, err: 'moldau: there is no broker 7; there are 1\n' }
  ])
  t.match((await moldau('config', 'log.retention.ms')).out, /^log\.retention\.ms/, 'the list of all settings')
})

test('moldau cluster shows the cluster, and moldau doctor names the broker that is down', async t => {
  const cluster = await startCluster({ brokers: 3, settings: { 'min.insync.replicas': 3 } })
  t.teardown(() => cluster.stop())
  const moldau = runnerFor(cluster.bootstrap)
  t.equal((await moldau('topic', 'create', 'orders', '-r', '3')).code, 0)
  const healthy = await moldau('doctor')
  shows(t, healthy, {
    code: 0,
    out: /^warning 1 partition with no more replicas than min.*\n.*\nok +this machine reaches every broker/
  })
  t.notMatch(healthy.out, /problem/)
  await cluster.kill(2)
  let state = JSON.parse((await moldau('cluster', '-o', 'json')).out)
  // The command reads brokers and partitions with separate requests, so either response may show the change first.
  while (state.outOfSync === 0 || state.brokers[1].state !== 'fenced') {
    state = JSON.parse((await moldau('cluster', '-o', 'json')).out)
  }
  t.equal(state.brokers.length, 3)
  const sick = await moldau('doctor')
  t.equal(sick.code, 1)
  t.match(sick.out, /problem +1 partition below min\.insync\.replicas, .*orders-0\n +-> start broker 2\n/)
})

test('moldau features lists the features, and an upgrade to the current level changes nothing', async t => {
  const moldau = await brokerFor(t)
  const features = JSON.parse((await moldau('features', 'list', '-o', 'json')).out)
  const metadata = features.find((each: { feature: string }) => each.feature === 'metadata.version')
  t.equal(metadata.level, metadata.newest)
  t.equal((await moldau('features', 'upgrade')).code, 0)
})

test('a command with an unusable broker address prints a one-line error', async t => {
  const moldau = runnerFor('localhost:1')
  t.strictSame(await moldau('cluster'), {
    code: 1,
    out: '',
    err: "moldau: no broker responds at localhost:1: no process listens there; name a broker with -b HOST:PORT, or run 'moldau start'\n"
  })
  shows(t, await moldau('cluster', '-b', 'http://localhost:80'), {
    code: 2,
    err: /^moldau: --bootstrap: .* web address.*\n$/
  })
  const directory = temporaryDirectory({
    'sasl.properties': 'bootstrap.servers=localhost:1\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n',
    'misspelled.properties': 'bootstrap.server=localhost:1\n'
  })
  const withFile = (name: string): Promise<Result> => runnerFor('')('cluster', '--config', `${directory}/${name}`)
  const refused = await Promise.all(['sasl.properties', 'misspelled.properties', 'missing', ''].map(withFile))
  shows(t, refused, [
    {
      code: 1,
      err: /^moldau: .*: authentication with PLAIN needs username and password in sasl\.jaas\.config\n$/
    },
    { code: 1, err: /^moldau: .* has no bootstrap\.servers, but bootstrap\.server; write bootstrap\.servers=.*\n$/ },
    { code: 1, err: /^moldau: --config .*missing: there is no such file\n$/ },
    { code: 1, err: /^moldau: --config .*: it is a directory\n$/ }
  ])
})

test('the completion script for bash offers commands and options', needsUnix('bash'), async t => {
  const moldau = runnerFor('localhost:1')
  const { out } = await moldau('completion', 'bash')
  const complete = async (...words: string[]): Promise<string> => {
    const line = `COMP_WORDS=(${words.map(each => `'${each}'`).join(' ')}); COMP_CWORD=${words.length - 1}; _moldau; echo "\${COMPREPLY[*]}"`
    return (await outputOf(['bash', '-c', `${out}\n${line}`])).trim()
  }
  t.equal(await complete('moldau', 'to'), 'topic')
  t.equal(await complete('moldau', 'topic', 'de'), 'describe delete')
  t.equal(await complete('moldau', 'topic', 'create', 'orders', '--if'), '--if-not-exists')
})

const withoutZsh = spawnSync('zsh', ['--version']).status !== 0 && missingTool('zsh')

test('the completion script for zsh offers the subcommands of the typed command', { skip: withoutZsh }, async t => {
  const { out } = await runnerFor('localhost:1')('completion', 'zsh')
  const script = `compdef() { : }; compadd() { print -l "$@" }\n${out}\nwords=(moldau transaction a); CURRENT=3; _moldau`
  const { stdout, stderr } = spawnSync('zsh', ['-fc', script], { encoding: 'utf8' })
  t.strictSame([stdout, stderr], ['list\nabort\n--help\n', ''])
})
