// The registry and the checks of records beside the other features.
import { test } from 'tap'
import { undeleteTopic } from '../../../clients/operations/deleted-topics.ts'
import { until } from '../../harness/waiting.ts'
import { Bucket, COMPACTED, IN_PACKS, Site, TIERED } from '../features/backup/fixture.ts'
import { deleteTopic, leaderOf, Pair } from '../features/mirror/fixture.ts'
import { SENDS_LETTERS, TAKES_LETTERS, VALIDATED, WORKERS, work } from './fixture.ts'

/** The number 1 in the schema with the id 1. */
const VALID = 'a=\0\0\0\0\x01\x02'

test("an id keeps its meaning when the registry's topic is undeleted, or restored from an earlier snapshot", async t => {
  const site = await Site.start(t, new Bucket(), IN_PACKS)
  await site.register('int')
  const atMs = await site.snapshot()
  await deleteTopic(site, '_schemas')
  await undeleteTopic(site.remote, { name: '_schemas' })
  t.strictSame([await site.register('long'), await site.register('int')], [2, 1])
  await deleteTopic(site, '_schemas')
  await site.restoreTopic('_schemas', '_schemas', atMs)
  t.strictSame([await site.register('string'), await site.register('int')], [site.skippedSchemaIds + 10_001, 1])
})

test("the registry's topic can be undeleted after a new one has given ids", async t => {
  const site = await Site.start(t, null)
  await site.register('int')
  const { topicId } = site.services.metadata.image.topicsByName.get('_schemas')!
  await deleteTopic(site, '_schemas')
  t.equal(await site.register('long'), 10_001)
  await deleteTopic(site, '_schemas')
  await undeleteTopic(site.remote, { name: '_schemas', topicId })
  t.strictSame([await site.register('int'), await site.register('string')], [1, 20_001])
})

for (const [kind, settings] of Object.entries({ tiered: TIERED, compacted: COMPACTED }))
  test(`a ${kind} topic checks records, and under another name by the subject of that name`, async t => {
    const site = await Site.start(t, new Bucket(), IN_PACKS)
    await site.register('int')
    await site.create('int', { ...VALIDATED, ...settings })
    await site.write('int', VALID, 'b')
    await t.rejects(site.write('int', 'a=text'), /schema/)
    await site.snapshot()
    await site.restoreTopic('int', 'restored')
    await deleteTopic(site, 'int')
    await undeleteTopic(site.remote, { name: 'int', newName: 'undeleted' })
    for (const name of ['restored', 'undeleted']) {
      t.strictSame(await site.read(name), [`0 ${VALID}`, '1 b'])
      await t.rejects(site.write(name, VALID), new RegExp(`${name}-value`))
    }
  })

test('a mirror copies records from before the checks, and the promoted topic checks new ones', async t => {
  const pair = await Pair.start(t)
  const { source, target } = pair
  await source.register('int')
  await source.create('int')
  await source.write('int', 'a=text')
  await source.set({ type: 'topic', name: 'int' }, VALIDATED)
  await pair.create({ copiesSchemas: true })
  await pair.copied('int', 1)
  await pair.promote(false, ['int'])
  await target.write('int', VALID)
  await t.rejects(target.write('int', 'a=text'), /schema/)
})

test('a dead letter waits while its topic checks records', async t => {
  const site = await Site.start(t, null)
  await site.create('jobs')
  await site.create('dlq.jobs', { ...TAKES_LETTERS, ...VALIDATED })
  await site.set(WORKERS, SENDS_LETTERS)
  await site.write('jobs', 'a=1')
  await work(site, 'jobs', 'reject')
  t.strictSame(await site.read('dlq.jobs'), [])
  await site.set({ type: 'topic', name: 'dlq.jobs' }, { 'confluent.value.schema.validation': 'false' })
  await until(() => leaderOf(site, 'dlq.jobs').highWatermark > 0, 'the dead letter')
})
