// An id in a mirrored record never means another schema in the target.
import { test } from 'tap'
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
