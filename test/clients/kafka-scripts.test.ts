// The programs that compose files call in Kafka's images. Those without standard input run in this process, to save time.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { STANDARD_AUTHORIZER } from '../../broker/config/settings/security.ts'
import { lineParser } from '../../clients/kafka-scripts/console-producer.ts'
import { runScript } from '../../clients/kafka-scripts/scripts.ts'
import { startBroker } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { freePorts, listen } from '../harness/ports.ts'
import { needsUnix } from '../systems.ts'
import { brokerWith, type Result, run, start } from './commands/command-process.ts'

// Each call of a script adds a listener for errors of the output.
process.stdout.setMaxListeners(0)

async function call(line: string): Promise<Result> {
  const { stdout, stderr } = process
  const writeOut = stdout.write
  const writeErr = stderr.write
  const result = { out: '', err: '' }
  const collect = (name: keyof typeof result) => (text: string) => {
    result[name] += text
    return true
  }
  stdout.write = collect('out')
  stderr.write = collect('err')
  try {
    await runScript(line.split(' '))
    return { ...result, code: Number(process.exitCode ?? 0) }
  } finally {
    stdout.write = writeOut
    stderr.write = writeErr
    process.exitCode = undefined
  }
}

const printed = (out: string): Result => ({ out, err: '', code: 0 })

test('kafka-topics creates, lists, enlarges, describes and deletes', async t => {
  const { broker } = await brokerWith(t, { other: 1 })
  const topics = (flags: string) => call(`kafka-topics.sh --bootstrap-server=${broker.bootstrap} ${flags}`)
  const create = '--create -topic a --partitions 2 --replication-factor 1 --config cleanup.policy=compact,delete'
  t.strictSame(await topics(create), printed('Created topic a.\n'))
  t.strictSame(await topics(`${create} --if-not-exists`), printed(''))
  const again = await topics(create)
  t.strictSame([again.code, again.out], [1, "Error while executing topic command : Topic 'a' already exists.\n"])
  t.strictSame(await topics('--list'), printed('a\nother\n'))
  t.strictSame(await topics('--list --topic o.*'), printed('other\n'))
  t.strictSame(await topics('--alter --topic a --partitions 3'), printed(''))
  const [title, ...partitions] = (await topics('--describe --topic a')).out.split('\n')
  t.match(
    title,
    /^Topic: a\tTopicId: \S{22}\tPartitionCount: 3\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,d/
  )
  t.equal(partitions[2], '\tTopic: a\tPartition: 2\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: ')
  t.strictSame(await topics('--describe --under-replicated-partitions'), printed(''))
  t.strictSame(await topics('--delete --topic a'), printed(''))
  t.equal((await topics('--describe --topic a')).code, 1)
  t.strictSame(await topics('--delete --topic a --if-exists'), printed(''))
  t.strictSame(await topics('--list'), printed('other\n'))
  await topics('--create --topic _schemas')
  t.match((await topics('--delete --topic _schemas')).out, /_schemas is internal/)
  t.strictSame(await topics('--delete --topic .*'), printed(''))
  t.strictSame(await topics('--list'), printed('_schemas\n'))
})

test('the checks of a running broker succeed', async t => {
  const { broker } = await brokerWith(t, {})
  const at = broker.bootstrap
  t.match(
    (await call(`kafka-broker-api-versions --bootstrap-server ${at}`)).out,
    /\(id: 1 rack: null .*\n\tProduce\(0\): /
  )
  t.match((await call(`kafka-cluster cluster-id -b :${at.split(':')[1]}`)).out, /^Cluster ID: \S{22}\n$/)
  t.match((await call(`kafka-metadata-quorum --bootstrap-server ${at} describe --status`)).out, /^LeaderId: {15}1$/m)
  t.strictSame(await call(`cub kafka-ready -b ${at} 1 30`), printed(''))
  t.match(await call(`cub kafka-ready -b ${at} 2 0`), { code: 1, err: /Expected 2 brokers but found only 1/ })
  t.strictSame(await call(`nc -z ${at.replace(':', ' ')}`), printed(''))
  t.match(await call(`nc -vz -w5 ${at.replace(':', ' ')}`), { code: 0, err: /succeeded!/ })
})

test('without a broker the checks fail, and kafka-topics waits until it has started', async t => {
  const [port] = await freePorts(1)
  const at = `127.0.0.1:${port}`
  t.strictSame(await call(`nc -z 127.0.0.1 ${port}`), { out: '', err: '', code: 1 })
  t.equal((await call(`kafka-broker-api-versions --bootstrap-server ${at}`)).code, 1)
  t.equal((await call(`cub kafka-ready -b ${at} 1 0`)).code, 1)
  const waiting = start({ bootstrap: '' }, `kafka-script kafka-topics --bootstrap-server ${at} --list`.split(' '))
  await once(waiting.child.stderr, 'data')
  await brokerWith(t, {}, { settings: { listeners: `PLAINTEXT://${at}` }, topics: ['early'] })
  t.match(await waiting.ended, { code: 0, out: /^early\n$/ })
})

test('cub waits until a service answers with success', async t => {
  const statuses = [503, 200]
  const server = createServer((_, response) => response.writeHead(statuses.shift() ?? 500).end())
  t.teardown(() => void server.close().closeAllConnections())
  await listen(server)
  t.strictSame(await call(`cub sr-ready 127.0.0.1 ${(server.address() as AddressInfo).port} 30`), printed(''))
  t.strictSame(statuses, [])
})

test('kafka-configs and kafka-acls prepare a user, who logs in with --command-config or a JAAS file', async t => {
  const [open, closed] = await freePorts(2)
  const broker = await startBroker({
    topics: ['a', 'hidden'],
    settings: {
      listeners: `PLAINTEXT://127.0.0.1:${open},SASL_PLAINTEXT://127.0.0.1:${closed}`,
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'authorizer.class.name': STANDARD_AUTHORIZER,
      'super.users': 'User:ANONYMOUS'
    }
  })
  t.teardown(() => broker.stop())
  const configs = (flags: string) => call(`kafka-configs --bootstrap-server 127.0.0.1:${open} ${flags}`)
  const acls = (flags: string) => call(`kafka-acls --bootstrap-server 127.0.0.1:${open} ${flags}`)
  const topic = '--entity-type topics --entity-name a'
  await configs(`--alter ${topic} --add-config cleanup.policy=[compact,delete],retention.ms=5000`)
  t.strictSame(
    await configs('--alter --topic a --delete-config retention.ms'),
    printed('Completed updating config for topic a.\n')
  )
  t.match(
    (await configs(`--describe ${topic}`)).out,
    /^Dynamic configs for topic a are:\n {2}cleanup.policy=compact,delete sens.*\n$/
  )
  await configs('--alter --user ann --add-config SCRAM-SHA-256=[iterations=8192,password=a=b]')
  await configs(
    '--alter --entity-name ann --entity-type users --add-config SCRAM-SHA-512=[password=c],producer_byte_rate=9000'
  )
  t.strictSame((await configs('--describe --entity-type users')).out.split('\n'), [
    "Quota configs for user-principal 'ann' are producer_byte_rate=9000.0",
    "SCRAM credential configs for user-principal 'ann' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096",
    ''
  ])
  await acls('--add --allow-principal User:ann --consumer --topic a --group g')
  await acls('--add --allow-principal User:ann --operation DescribeConfigs --topic hidden')
  await acls('--remove --force --topic hidden')
  const permissions = (await acls('--list')).out.match(/(?<=name=|operation=)\w+/g)
  t.strictSame(permissions, ['g', 'READ', 'a', 'DESCRIBE', 'READ'])

  const directory = temporaryDirectory()
  const file = join(directory, 'client.properties')
  const jaas = join(directory, 'jaas.conf')
  const login = (password: string) =>
    `org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="${password}";`
  const list = (more: string) => {
    writeFileSync(file, `\ufeffsecurity.protocol=SASL_PLAINTEXT\r\nsasl.mechanism=SCRAM-SHA-256\r\n${more}`)
    return call(`kafka-topics --list --bootstrap-server 127.0.0.1:${closed} --command-config ${file}`)
  }
  t.strictSame(await list(`sasl.jaas.config=${login('a=b')}`), printed('a\n'))
  t.equal((await list(`sasl.jaas.config=${login('wrong')}`)).code, 1)
  writeFileSync(jaas, `KafkaClient { ${login('a=b')} };`)
  process.env.KAFKA_OPTS = `-Djava.security.auth.login.config=${jaas}`
  t.strictSame(await list(''), printed('a\n'))
  delete process.env.KAFKA_OPTS
})

test('the console producer creates its topic, and the console consumer commits what it has printed', async t => {
  const { broker } = await brokerWith(t, {})
  const script = (line: string, input?: string) => run(broker, `kafka-script ${line} --topic new`.split(' '), input)
  const produce = `kafka-console-producer --broker-list ${broker.bootstrap} --property parse.key=true --property key.separator=:`
  t.match(await script(produce, 'k:1:2\r\nl:3\nwrong\nm:4'), {
    code: 1,
    err: /No key separator found on line number 3/
  })
  const consume = `kafka-console-consumer --bootstrap-server ${broker.bootstrap} --from-beginning --group g`
  t.strictSame(await script(`${consume} --max-messages 1 --property print.key=true`), {
    code: 0,
    out: 'k\t1:2\n',
    err: 'Processed a total of 1 messages\n'
  })
  const groups = (flags: string) => call(`kafka-consumer-groups --bootstrap-server ${broker.bootstrap} ${flags}`)
  t.strictSame(await groups('--list'), printed('g\n'))
  t.match((await groups('--describe --group g')).out, /^g +new +0 +1 +2 +1 +- +- +-$/m)
})

test('a line of the console producer may have headers and null markers', async t => {
  const parse = lineParser(
    new Map(Object.entries({ 'parse.key': 'true', 'parse.headers': 'true', 'null.marker': '~' }))
  )
  t.strictSame(parse(Buffer.from('a:1,b:~\tk\t~'), 1), {
    key: Buffer.from('k'),
    value: null,
    headers: [
      { key: 'a', value: Buffer.from('1') },
      { key: 'b', value: null }
    ]
  })
})

test("other forms and other scripts fail, and name moldau's command", async t => {
  const forms = {
    'kafka-topics --zookeeper z:2181 --list': /no ZooKeeper; write --bootstrap-server .* 'moldau topic'/,
    'kafka-topics --create --topic a --replica-assignment 1': /--replica-assignment is not supported; .*'moldau topic'/,
    'kafka-topics --list --create': /exactly one of/,
    'kafka-topics --list': /--bootstrap-server is missing/,
    'kafka-cluster unregister --id 1': /'moldau cluster'/,
    'kafka-consumer-groups --reset-offsets': /'moldau group'/,
    'kafka-acls --add --deny-principal User:a --topic a --operation Reed': /--operation Reed is unknown/,
    'kafka-transactions.sh list': /not part of moldau's image; use 'moldau transaction'/,
    'kafka-dump-log.sh': /'moldau --help'/,
    'cub zk-ready z:2181 9': /only kafka-ready/,
    'nc -l 9092': /write nc /
  }
  for (const [line, err] of Object.entries(forms)) t.match(await call(line), { code: 1, err }, line)
})

test('the image has the scripts at the paths of the other images', needsUnix('a shell script'), async t => {
  const root = temporaryDirectory()
  execFileSync(fileURLToPath(new URL('../../container/install-kafka-scripts', import.meta.url)), [root])
  const paths = [
    'usr/bin/kafka-topics',
    'bin/kafka-configs',
    'opt/kafka/bin/kafka-broker-api-versions.sh',
    'opt/bitnami/kafka/bin/kafka-cluster.sh',
    'usr/bin/kafka-dump-log.sh',
    'usr/bin/cub',
    'usr/bin/nc'
  ]
  for (const path of paths) t.equal(readlinkSync(join(root, path)), '/opt/moldau/kafka-script', path)
})
