// An id in a mirrored record never means another schema in the target.
import { type Test, test } from 'tap'
import { promote } from '../../../../clients/operations/mirror/promotion.ts'
import { askAny, mirrorCluster } from '../../../../clients/operations/mirror/requests.ts'
import type { MirrorSettings } from '../../../../protocol/calls/mirror-description.ts'
import { leaderOf, Pair } from './fixture.ts'

const schemasCopied = (pair: Pair) => pair.copied('_schemas', leaderOf(pair.source, '_schemas').logEndOffset)

test('schemas are copied without a setting', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.create({ topics: 'orders' })
  await pair.promote()
  t.strictSame([await pair.target.register('long'), await pair.target.register('int')], [2, 1])
})

test('schemas that the source gets later are copied too', async t => {
  const pair = await Pair.start(t)
  t.strictSame((await pair.create()).topics, [])
  await pair.source.register('int')
  await pair.refreshed()
  await schemasCopied(pair)
  await pair.promote()
  t.equal(await pair.target.register('int'), 1)
})

test('a mirror between two clusters with schemas needs a choice', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.target.register('long')
  for (const copiesSchemas of [false, true])
    await t.rejects(pair.create({ copiesSchemas }), /both clusters have schemas.*--no-schemas/)
  t.strictSame((await pair.create({ omitsSchemas: true })).topics, [])
})

test('if both clusters get schemas later, their ids differ, and the promotion needs a choice', async t => {
  const pair = await Pair.start(t)
  await pair.create()
  t.equal(await pair.target.register('long'), pair.target.skippedSchemaIds + 1)
  t.equal(await pair.source.register('int'), 1)
  await pair.refreshed()
  await t.rejects(pair.promote(), /both clusters have schemas/)
  await pair.update({ copiesSchemas: false })
  await pair.refreshed()
  await t.resolves(pair.promote())
})

test('a second mirror of the same source uses the schemas of the first', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.source.create('orders')
  await pair.create({ topics: 'payments' })
  await schemasCopied(pair)
  const { topics, notes } = await pair.create({ topics: 'orders' }, {}, 'second')
  t.strictSame([topics, notes], [[{ name: 'orders', partitionCount: 1 }], []])
})

test('a registry that is promoted before other topics does not give the next id of the source', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.source.create('orders')
  await pair.create()
  await schemasCopied(pair)
  await pair.promote(false, ['_schemas'])
  t.equal(await pair.source.register('string'), 2)
  t.equal(await pair.target.register('long'), pair.target.skippedSchemaIds + 2)
})

/** The mirror `m` has copied the schema 1 and is promoted, and `second` still copies from the same source. */
async function staged(t: Test): Promise<Pair> {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  await pair.source.create('orders')
  await pair.create({ topics: 'payments' })
  await schemasCopied(pair)
  await pair.create({ topics: 'orders' }, {}, 'second')
  // A mirror that 0.7.0 has created has skipped no ids.
  await pair.target.set({ type: 'broker', name: '' }, { 'moldau.schema.registry.failover.ms': '-1' })
  await pair.promote()
  return pair
}

const promoteSecond = ({ target }: Pair) =>
  promote(mirrorCluster(target.remote), 'second', { quietForMs: 1, timeoutMs: 60_000 })

const notesOfUpdate = async ({ target }: Pair, settings: Partial<MirrorSettings>, name = 'm') =>
  (await askAny(target.remote, { action: 'update', name, settings, properties: null })).notes

test('further mirrors use the promoted schemas of their source, also beside new ones of the target', async t => {
  const pair = await staged(t)
  t.ok((await pair.target.register('long')) > 10_000)
  t.strictSame((await promoteSecond(pair)).warnings, [])
  t.strictSame((await pair.create({ topics: 'invoices' }, {}, 'third')).notes, [])
})

test('schemas that the source gets after their promotion need a choice', async t => {
  const pair = await staged(t)
  await pair.source.register('string')
  const lacking = /the source may have schemas that topic _schemas lacks.*schema import.*--no-schemas/
  await t.rejects(promoteSecond(pair), lacking)
  await t.rejects(pair.create({ topics: 'invoices' }, {}, 'third'), lacking)
  t.strictSame(await notesOfUpdate(pair, { copiesSchemas: false }, 'second'), [])
  await t.resolves(promoteSecond(pair))
})

test('schemas that were promoted from another source are not those of this one', async t => {
  const pair = await staged(t)
  const { source } = await Pair.start(t)
  await source.register('string')
  await t.rejects(new Pair(source, pair.target).create({}, {}, 'third'), /both clusters have schemas/)
})

test('excluded schemas are copied only with --schemas', async t => {
  const pair = await Pair.start(t)
  await pair.source.register('int')
  const { topics, notes } = await pair.create({ excludedTopics: '_schemas' })
  t.strictSame([topics, (await pair.refreshed()).topics], [[], []])
  t.match(notes.at(-1), /^topic _schemas is excluded.*--schemas or --no-schemas$/)
  t.strictSame(await notesOfUpdate(pair, { copiesSchemas: true }), [])
  await schemasCopied(pair)
})

test('an update that wants no more schemas says how to release their copy', async t => {
  for (const settings of [{ copiesSchemas: false }, { excludedTopics: '_*' }]) {
    const pair = await Pair.start(t)
    await pair.source.register('int')
    await pair.create()
    await schemasCopied(pair)
    t.match((await notesOfUpdate(pair, settings)).join(), /until 'moldau mirror promote m --topics _schemas'$/)
    await pair.promote(false, ['_schemas'])
    t.ok((await pair.target.register('long')) > 10_000)
    t.strictSame(await notesOfUpdate(pair, settings), [])
  }
})

test('a target with schemas warns of a source that shows none', async t => {
  const pair = await Pair.start(t)
  await pair.target.register('long')
  const unseen = /^the source shows no topic _schemas, so copied records could decode with the wrong schemas/
  t.match((await pair.create()).notes.at(-1), unseen)
  t.match((await pair.promote()).warnings.at(-1), unseen)
  t.notMatch((await pair.create({ omitsSchemas: true }, {}, 'second')).notes.join(), /_schemas/)
})
