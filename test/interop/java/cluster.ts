// Runs Kafka's tools on a cluster of three brokers: leaders, in-sync replicas, reassignments, elections, the replica
// verification tool, and dump-log for snapshots and the metadata log. All of this is repeated after a node was killed
// and restarted.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setCrc } from '../../../protocol/records/batch.ts'
import { end } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { positionsIn } from '../../../storage/log/segments/scan.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { until } from '../frame/suite.ts'
import { callOf, javaSettings, lines, noTools, produce } from './tools.ts'

const PARTITIONS = 6
const RECORDS = 2_000

export const javaCluster: Suite = {
  name: 'java-cluster',
  nodes: 3,
  settings: {
    ...javaSettings,
    'min.insync.replicas': '2',
    'leader.imbalance.check.interval.seconds': '3600',
    'metadata.log.max.record.bytes.between.snapshots': '4096'
  },
  async run(target, checks) {
    const { tools } = target
    if (tools === undefined) return checks.skip('all', noTools)
    const topic = `${target.tag}-cluster`
    await checkDescribe(target, topic, tools, checks)
    await checkQuorum(target, tools, checks)
    await checkReplicas(target, topic, tools, checks)
    await checkProducers(target, topic, tools, checks)
    await checkReassign(target, topic, tools, checks)
    if (target.nodes.length === 3) await checkFailover(target, topic, tools, checks)
    await checkFiles(target, tools, checks)
  }
}

interface Described {
  readonly partition: number
  readonly leader: number
  readonly replicas: number[]
  readonly isr: number[]
}

async function describeTopic(target: Target, topic: string, tools: Tools): Promise<Described[]> {
  const text = await callOf(target, tools)('kafka-topics', `--describe --topic ${topic}`)
  const ids = (list: string) => list.split(',').filter(Boolean).map(Number)
  return lines(text).flatMap(line => {
    const found = /Partition: (\d+)\s+Leader: (\S+)\s+Replicas: (\S*)\s+Isr: (\S*)/.exec(line)
    if (found === null) return []
    const [, partition, leader, replicas = '', isr = ''] = found
    return { partition: Number(partition), leader: Number(leader), replicas: ids(replicas), isr: ids(isr) }
  })
}

async function checkDescribe(target: Target, topic: string, tools: Tools, checks: Checks): Promise<void> {
  const call = callOf(target, tools)
  await checks.check('topics: three replicas, all in sync, leaders on all nodes', async () => {
    await call('kafka-topics', `--create --topic ${topic} --partitions ${PARTITIONS} --replication-factor 3`)
    await produce(target, tools, topic, RECORDS)
    const partitions = await describeTopic(target, topic, tools)
    assert.equal(partitions.length, PARTITIONS)
    for (const { replicas, isr, leader } of partitions) {
      assert.deepEqual([...replicas].sort(), [1, 2, 3])
      assert.deepEqual([...isr].sort(), [1, 2, 3])
      assert.equal(leader, replicas[0])
    }
    assert.equal(new Set(partitions.map(each => each.leader)).size, 3)
    for (const filter of ['under-replicated-partitions', 'unavailable-partitions', 'at-min-isr-partitions']) {
      const text = await call('kafka-topics', `--describe --${filter} --topic ${topic}`)
      assert.doesNotMatch(text, /Partition: \d/)
    }
  })
}

async function checkQuorum(target: Target, tools: Tools, checks: Checks): Promise<void> {
  const call = callOf(target, tools)
  await checks.check('metadata-quorum: one leader, two followers without lag', async () => {
    const status = await call('kafka-metadata-quorum', 'describe --status')
    assert.match(status, /LeaderId:\s+[123]\s+LeaderEpoch:\s+\d+\s+HighWatermark:\s+\d+/)
    assert.match(status, /MaxFollowerLag:\s+\d+/)
    const replication = await call('kafka-metadata-quorum', 'describe --replication')
    assert.equal(replication.match(/\bLeader\s*$/gm)?.length, 1)
    assert.equal(replication.match(/\bFollower\s*$/gm)?.length, 2)
  })
  if (target.controllers === undefined) return
  const { controllers } = target
  await checks.check('metadata-quorum: through the controllers', async () => {
    const args = ['--bootstrap-controller', controllers, 'describe', '--status']
    assert.match(await tools.ok('kafka-metadata-quorum', args), /LeaderId:\s+[123]/)
  })
}

/** Runs the tool that compares all replicas from their beginning. The tool does not end by itself, so it is stopped as
 *  soon as its output matches `said`.
 *
 *  The tool's first round of fetches can omit a replica, with Apache Kafka too: the fetcher threads add their responses
 *  to one HashMap without a lock, and the first additions race to allocate its table (ReplicaVerificationTool.java,
 *  ReplicaBuffer). A fetch size of 1 byte limits each round to one batch, so all later batches are compared in full. */
async function compareReplicas(target: Target, topic: string, tools: Tools, said: RegExp): Promise<string> {
  const args = ['--broker-list', target.bootstrap, '--topics-include', topic, '--time', '-2']
  const tool = tools.launch('kafka-replica-verification', [
    ...args,
    '--fetch-size',
    '1',
    '--report-interval-ms',
    '1000'
  ])
  let text = ''
  for (const stream of [tool.stdout, tool.stderr]) {
    stream?.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk
    })
  }
  const ended = once(tool, 'exit')
  try {
    await until(`${said}`, 40_000, () => said.test(text) || undefined).catch(error => {
      throw new Error(`${error.message}\n${text}`)
    })
  } finally {
    end(tool)
    await ended
  }
  return text
}

const DIFFERS = /unmatched checksum|doesn't match/

/** The tool must report a lag of 0. Then every replica of every partition has returned the same records up to its high
 *  watermark. If a replica lacks records or refuses to return them, the tool counts these records as lag. */
async function checkReplicas(target: Target, topic: string, tools: Tools, checks: Checks): Promise<void> {
  await checks.check('replica-verification: equal replicas', async () => {
    const text = await compareReplicas(target, topic, tools, /max lag is 0 for/)
    assert.doesNotMatch(text, DIFFERS)
    const report = /max lag is 0 for partition (\S+) at offset (\d+) among (\d+) partitions/.exec(text)
    const [, partition = '', offset, count] = report ?? []
    assert.equal(Number(count), PARTITIONS)
    const found = await callOf(target, tools)('kafka-get-offsets', `--topic ${topic}`)
    const ends = new Map(lines(found).map(line => [line.slice(0, line.lastIndexOf(':')), Number(line.split(':')[2])]))
    assert.equal(Number(offset), ends.get(`${topic}:${partition.slice(topic.length + 1)}`))
    assert.equal(
      [...ends.values()].reduce((sum, each) => sum + each, 0),
      RECORDS
    )
  })
  const third = target.nodes[2]
  if (third === undefined) return
  await checks.check(
    'replica-verification: a replica that differs is reported',
    async () => {
      const other = `${topic}-differs`
      await callOf(target, tools)('kafka-topics', `--create --topic ${other} --replica-assignment 1:2:3`)
      // Two producers, so that the last batch is not in the tool's first round.
      await produce(target, tools, other, 5)
      await produce(target, tools, other, 5)
      assert.doesNotMatch(await compareReplicas(target, other, tools, /max lag is 0 .* at offset 10 /), DIFFERS)
      await third.kill()
      alterLastBatch(join(third.dataDirectory, `${other}-0`, '00000000000000000000.log'))
      await third.start()
      const inSync = async () => (await describeTopic(target, other, tools))[0]?.isr.length === 3 || undefined
      await until('node 3 is in sync', 30_000, inSync)
      assert.match(await compareReplicas(target, other, tools, DIFFERS), /has unmatched checksum at offset 9; replica/)
      await callOf(target, tools)('kafka-topics', `--delete --topic ${other}`)
    },
    { limitMs: 120_000 }
  )
}

/** Changes a value in the last batch, and corrects the checksum. So only a comparison of the replicas can find the
 *  change. */
function alterLastBatch(file: string): void {
  const bytes = readFileSync(file)
  const last = Math.max(...positionsIn(bytes))
  bytes.write('VALUE', bytes.indexOf('value', last))
  setCrc(bytes, last)
  writeFileSync(file, bytes)
}

/** The tool asks every replica for its producers, and not only the leader. */
async function checkProducers(target: Target, topic: string, tools: Tools, checks: Checks): Promise<void> {
  await checks.check('transactions: every replica describes its producers', async () => {
    for (const broker of [1, 2, 3]) {
      const args = `describe-producers --topic ${topic} --partition 0 --broker-id ${broker}`
      assert.match(
        await callOf(target, tools)('kafka-transactions', args),
        /ProducerId\s+ProducerEpoch[^\n]*\n\d+\s+0\s/
      )
    }
  })
}

async function checkReassign(target: Target, topic: string, tools: Tools, checks: Checks): Promise<void> {
  const call = callOf(target, tools)
  const plan = join(target.scratch, 'plan.json')
  const write = (moves: { partition: number; replicas: number[] }[]): void =>
    writeFileSync(plan, JSON.stringify({ version: 1, partitions: moves.map(each => ({ topic, ...each })) }))
  await checks.check('reassign-partitions: fewer replicas, other leaders, and back', async () => {
    write([
      { partition: 0, replicas: [2, 3] },
      { partition: 1, replicas: [3, 1, 2] }
    ])
    await call('kafka-reassign-partitions', `--execute --reassignment-json-file ${plan}`)
    await until('the move is complete', 30_000, async () => {
      const text = await call('kafka-reassign-partitions', `--verify --reassignment-json-file ${plan}`)
      return /Reassignment of partition \S+-0 is completed/.test(text) || undefined
    })
    const [first, second] = await describeTopic(target, topic, tools)
    assert.deepEqual(first?.replicas, [2, 3])
    assert.ok([2, 3].includes(first?.leader ?? -1))
    assert.deepEqual(second?.replicas, [3, 1, 2])
    write([{ partition: 0, replicas: [1, 2, 3] }])
    await call('kafka-reassign-partitions', `--execute --reassignment-json-file ${plan}`)
    await until('all are in sync again', 30_000, async () => {
      const [again] = await describeTopic(target, topic, tools)
      return again?.isr.length === 3 && again.replicas.length === 3 ? true : undefined
    })
    assert.match(await call('kafka-reassign-partitions', '--list'), /No partition reassignments found/)
  })
  await checks.check('reassign-partitions: generates a plan', async () => {
    const topics = join(target.scratch, 'topics.json')
    writeFileSync(topics, JSON.stringify({ version: 1, topics: [{ topic }] }))
    const args = `--generate --topics-to-move-json-file ${topics} --broker-list 1,2,3`
    assert.match(await call('kafka-reassign-partitions', args), /Proposed partition reassignment configuration/)
  })
  await checks.check('leader-election: preferred leaders of all partitions', async () => {
    await tools.ok('kafka-leader-election', [
      '--bootstrap-server',
      target.bootstrap,
      '--election-type',
      'preferred',
      '--all-topic-partitions'
    ])
    for (const { leader, replicas } of await describeTopic(target, topic, tools)) assert.equal(leader, replicas[0])
  })
}

async function checkFailover(target: Target, topic: string, tools: Tools, checks: Checks): Promise<void> {
  const call = callOf(target, tools)
  await checks.check('a killed node leaves every in-sync set, and returns to it', async () => {
    await target.nodes[2]?.kill()
    await until(
      'node 3 is out',
      30_000,
      async () =>
        (await describeTopic(target, topic, tools)).every(each => !each.isr.includes(3) && each.leader !== 3) ||
        undefined
    )
    const text = await call('kafka-topics', `--describe --under-replicated-partitions --topic ${topic}`)
    assert.equal(text.match(/Partition: \d/g)?.length, PARTITIONS)
    await produce(target, tools, topic, 200)
    await target.nodes[2]?.start()
    await until(
      'node 3 is in sync',
      30_000,
      async () => (await describeTopic(target, topic, tools)).every(each => each.isr.length === 3) || undefined
    )
    const args = ['--topic', topic, '--from-beginning', '--max-messages', String(RECORDS + 200)]
    const values = await tools.ok('kafka-console-consumer', ['--bootstrap-server', target.bootstrap, ...args])
    assert.equal(lines(values).length, RECORDS + 200)
  })
}

async function checkFiles(target: Target, tools: Tools, checks: Checks): Promise<void> {
  const folders = target.nodes.map(each => join(each.dataDirectory, '__cluster_metadata-0'))
  if (folders.length === 0) return checks.notApplicable('dump-log', 'the data directories are not known')
  const dump = (files: string[], ...flags: string[]) =>
    tools.ok('kafka-dump-log', ['--files', files.join(','), ...flags])
  await checks.check('dump-log: the metadata log of each node', async () => {
    for (const folder of folders) {
      const files = readdirSync(folder).filter(name => name.endsWith('.log'))
      const text = await dump(
        files.map(name => join(folder, name)),
        '--cluster-metadata-decoder'
      )
      assert.doesNotMatch(text, /isvalid: false|Could not read|Error/)
      assert.match(text, /LeaderChange|"type":"[A-Z_]+_RECORD"/)
    }
  })
  await checks.check('dump-log: the newest snapshot of each node', async () => {
    for (const folder of folders) {
      const snapshots = readdirSync(folder).filter(name => name.endsWith('.checkpoint'))
      const newest = snapshots.sort().at(-1)
      assert.ok(newest, `${folder} has no snapshot`)
      const text = await dump([join(folder, newest)], '--cluster-metadata-decoder')
      assert.match(text, /SnapshotHeader/)
      assert.match(text, /SnapshotFooter/)
      assert.match(text, /"type":"REGISTER_BROKER_RECORD"/)
    }
  })
}
