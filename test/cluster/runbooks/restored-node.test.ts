// docs/troubleshooting/restored-node.md, on a cluster that has grown as docs/running/scale.md says.
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { eventually } from '../../harness/waiting.ts'
import { moldau, RoleNodes } from '../role-nodes.ts'
import { must } from './site.ts'

const ALL = [1, 2, 3]
const SUPERSEDED = /has run as the only voter on an empty or old disk/
const OUTDATED = /is the only voter, but lacks metadata/

/** Node 1 has the record 'old', and `restore` puts its disk back to that time. */
async function firstNode(t: Test, named: readonly number[]) {
  const nodes = await RoleNodes.in(temporaryDirectory())
  t.teardown(() => nodes.killAll())
  const at = (id: number) => ['-b', nodes.address(id, 'broker')]
  const kafkaAt = (id: number) => new Kafka({ brokers: [nodes.address(id, 'broker')], logLevel: logLevel.NOTHING })
  const write = async (id: number, value: string): Promise<void> => {
    const producer = kafkaAt(id).producer()
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value }] }).finally(() => producer.disconnect())
  }
  const read = (id: number) =>
    Array.fromAsync(kafkaAt(id).replay({ topics: ['orders'] }), each => String(each.message.value))
  const replicated = (count: number) =>
    eventually(
      async () => {
        const admin = kafkaAt(2).admin()
        const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] }).finally(() => admin.disconnect())
        return topics[0]!.partitions[0]!.isr.length
      },
      found => found === count
    )
  const doctor = (pattern: RegExp) =>
    eventually(
      () => moldau('doctor', ...at(2)),
      text => pattern.test(text)
    )
  nodes.configure(1, 'broker,controller', [1])
  await nodes.start(1)
  await must('topic', 'create', 'orders', '-p', '1', ...at(1))
  await write(1, 'old')
  await nodes.end(1, 'SIGKILL')
  const copy = join(temporaryDirectory(), 'copy')
  cpSync(nodes.directory(1), copy, { recursive: true })
  for (const id of ALL) nodes.configure(id, 'broker,controller', id === 1 ? named : ALL)
  await nodes.start(1)
  const wipe = (): void => rmSync(nodes.directory(1), { recursive: true })
  const restore = (): void => {
    wipe()
    cpSync(copy, nodes.directory(1), { recursive: true })
  }
  return { nodes, at, write, read, replicated, doctor, wipe, restore }
}

async function grown(t: Test, named: readonly number[]) {
  const site = await firstNode(t, named)
  await Promise.all([2, 3].map(id => site.nodes.start(id)))
  await site.replicated(3)
  const report = await site.doctor(/all 3 voters follow/)
  t.equal(/settings of node 1 name no other controller/.test(report), named.length === 0)
  await site.write(1, 'new')
  return site
}

for (const disk of ['restore', 'wipe'] as const) {
  test(`the first node serves alone after a ${disk}, and its records are quarantined`, async t => {
    const { nodes, at, write, read, replicated, doctor, ...disks } = await grown(t, disk === 'wipe' ? [] : ALL)
    await nodes.killAll()
    disks[disk]()
    // Each start raises the epoch, until it is above that of the cluster.
    for (let count = 0; count < 3; count++) {
      await nodes.end(1, 'SIGKILL')
      await nodes.start(1)
    }
    await write(1, 'alone')
    await Promise.all([2, 3].map(id => nodes.start(id)))
    t.match(await nodes.exit(1), SUPERSEDED)
    await nodes.start(1)
    await replicated(3)
    t.strictSame(await read(1), ['old', 'new'])
    t.match(await doctor(/all 3 voters follow/), /broker 1 has run apart from this cluster/)
    const lines = await must('quarantine', 'export', 'orders', '--kind', 'superseded', ...at(2))
    const values = lines
      .trim()
      .split('\n')
      .map(line => JSON.parse(line).value)
    t.strictSame(values, disk === 'wipe' ? ['alone'] : ['old', 'alone'])
    await must('quarantine', 'remove', '--kind', 'superseded', ...at(2))
    t.notMatch(await doctor(/all 3 voters follow/), /has run apart/)
  })
}

test('the restored first node serves nothing while the others run', async t => {
  const { nodes, read, replicated, restore } = await grown(t, ALL)
  await nodes.end(1, 'SIGKILL')
  restore()
  t.match(await nodes.refusedStart(1), SUPERSEDED)
  await nodes.start(1)
  await replicated(3)
  t.strictSame(await read(1), ['old', 'new'])
})

test('the restored first node finds a cluster that no longer has it as a voter', async t => {
  const { nodes, at, restore } = await grown(t, ALL)
  await must('quorum', 'remove', '1', ...at(2))
  await nodes.killAll()
  restore()
  await nodes.start(1)
  await Promise.all([2, 3].map(id => nodes.start(id)))
  t.match(await nodes.exit(1), SUPERSEDED)
})

test('a restored first node does not keep its replacement from starting', async t => {
  const { nodes, at, read, restore, write } = await firstNode(t, ALL)
  await nodes.start(2)
  await must('cluster', 'replace', '1', '2', ...at(2))
  await write(2, 'new')
  await nodes.killAll()
  restore()
  await nodes.start(1)
  await nodes.start(2)
  t.match(await nodes.exit(1), SUPERSEDED)
  t.strictSame(await read(2), ['old', 'new'])
})

for (const kept of ['the newer data', 'the old copy']) {
  test(`of two machines, the only voter is restored, and the operator keeps ${kept}`, async t => {
    const { nodes, write, read, replicated, restore, wipe } = await firstNode(t, ALL)
    await nodes.start(2)
    await replicated(2)
    await write(1, 'new')
    await nodes.killAll()
    restore()
    await nodes.start(1)
    t.match(await nodes.refusedStart(2), OUTDATED)
    if (kept === 'the old copy') {
      renameSync(join(nodes.directory(2), '__cluster_metadata-0'), join(temporaryDirectory(), 'metadata'))
      await nodes.start(2)
    } else {
      await nodes.killAll()
      await must('quorum', 'recover', nodes.file(2), '--yes')
      await nodes.start(2)
      wipe()
      await nodes.start(1)
    }
    await replicated(2)
    t.strictSame(await read(2), kept === 'the old copy' ? ['old'] : ['old', 'new'])
  })
}
