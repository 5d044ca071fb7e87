// A broker that has lost a partition's files, or starts on an old copy of its disk, beside a store in trouble.
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { storeStatusOf } from '../../../../broker/handlers/calls/store-status.ts'
import { storeFindings } from '../../../../clients/operations/checks/store.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { until } from '../../../harness/waiting.ts'
import { WORKERS, work } from '../../together/fixture.ts'
import { Bucket, COMPACTED, IN_PACKS, Site } from './fixture.ts'

async function whileDown(
  site: Site,
  change: (directory: string) => void,
  end: 'kill' | 'stop' = 'kill'
): Promise<void> {
  const { directory } = site.services.catalog.members[0]!.parts
  const node = site.cluster.nodes[0]!
  await node[end]()
  change(directory)
  await node.start()
}

/** The broker then has no sign that these partitions ever had records. */
function lose(directory: string, prefix: string): void {
  for (const name of readdirSync(directory)) {
    if (name.startsWith(prefix) || /checkpoint|journal/.test(name)) rmSync(join(directory, name), { recursive: true })
  }
}

for (const [where, settings] of [
  ['packs', IN_PACKS],
  ['segments', {}]
] as const) {
  test(`a partition that is lost during a mistaken take-over is filled from ${where} after the claim`, async t => {
    const bucket = new Bucket()
    const site = await Site.start(t, bucket, settings)
    await site.create('table', COMPACTED)
    await site.write('table', 'a=1', 'b=2')
    await (where === 'packs' ? site.snapshot() : site.backedUp())
    await whileDown(site, directory => {
      lose(directory, 'table-0')
      writeFileSync(bucket.path('owners/2-rival.1.token'), '')
    })
    await storeJob(site.remote, { action: 'claim' })
    t.strictSame(await site.read('table'), ['0 a=1', '1 b=2'])
  })
}

test('a lost partition is filled from the snapshot before a damaged one', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  await site.create('plain')
  await site.write('plain', 'a=1')
  await site.snapshot()
  const before = bucket.keys('cuts/')
  await site.write('plain', 'b=2')
  await site.snapshot()
  await whileDown(site, directory => {
    lose(directory, 'plain-0')
    for (const key of bucket.keys('cuts/')) if (key.endsWith('.cut') && !before.includes(key)) bucket.flipBit(key)
  })
  t.strictSame(await site.read('plain'), ['0 a=1'])
  await t.resolves(site.snapshot())
})

test('a restore of all records leaves out the uploads that a claim from old disks has given up', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket)
  const snapshot = temporaryDirectory()
  await site.create('table', COMPACTED)
  await site.writeSegments('table', ['a=1'])
  await whileDown(site, directory => cpSync(directory, snapshot, { recursive: true }))
  // Gives these uploads a higher leader epoch than the start on the snapshot has.
  await whileDown(site, () => {})
  await site.writeSegments('table', ['b=given up'], ['c=given up'], ['d=given up'])
  await site.backedUp()
  await whileDown(site, directory => {
    rmSync(directory, { recursive: true })
    cpSync(snapshot, directory, { recursive: true })
  })
  await storeJob(site.remote, { action: 'claim' })
  await site.writeSegments('table', ['b=2'])
  await site.backedUp()
  const drill = await Site.start(t, new Bucket())
  await drill.restore(bucket, { takesAllRecords: true })
  t.strictSame(await drill.read('table'), ['0 a=1', '1 b=2'])
})

test('groups get their offsets from the newest snapshot if their partition is lost', async t => {
  const site = await Site.start(t, new Bucket(), IN_PACKS)
  await site.create('plain')
  await site.write('plain', 'a=1', 'b=2', 'c=3')
  await site.commit('a', 'plain', 1)
  await site.commit('b', 'plain', 2)
  await site.snapshot()
  await whileDown(site, directory => lose(directory, '__consumer_offsets'))
  t.strictSame([await site.offsets('a'), await site.offsets('b')], [['plain 1'], ['plain 2']])
})

for (const lost of [['__share_group_state'], ['__share_group_state', '__consumer_offsets']]) {
  test(`a queue goes on at its position in the newest cut after the loss of ${lost.join(' and ')}`, async t => {
    const site = await Site.start(t, new Bucket(), { ...IN_PACKS, 'share.coordinator.state.topic.num.partitions': 3 })
    await site.create('jobs')
    await site.set(WORKERS, { 'share.auto.offset.reset': 'earliest' })
    await site.write('jobs', 'a=done')
    await work(site, 'jobs')
    await site.write('jobs', 'b=waiting')
    await site.snapshot()
    const loseAll = (directory: string): void => {
      for (const topic of lost) lose(directory, topic)
    }
    // After a kill, the other partitions would need the journal.
    await whileDown(site, loseAll, 'stop')
    t.equal(await work(site, 'jobs'), '1 waiting')
  })
}

test('a lost partition waits for a missing pack, and doctor says so', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  await site.create('plain')
  await site.write('plain', 'a=first')
  await site.snapshot()
  await site.write('plain', 'b=2')
  await site.snapshot()
  const saved = bucket.copy(['cuts/'])
  await whileDown(site, directory => {
    lose(directory, 'plain-0')
    for (const key of bucket.keysWith('first')) rmSync(bucket.path(key))
  })
  await until(() => site.services.partitions.preparationFailure !== null, 'a failed attempt')
  const [finding] = storeFindings([{ nodeId: 1, store: await storeStatusOf(site.services, false) }])
  t.match(finding?.text, /cannot fill .* plain-0: .* is missing; restore the object/)
  cpSync(saved.directory, bucket.directory, { recursive: true })
  t.strictSame(await site.read('plain'), ['0 a=first', '1 b=2'])
})
