// Subjects in /api, and writing records with them.
import { test } from 'tap'
import { Value } from 'typebox/value'
import type { RecordPage } from '../../../clients/console/contract/contract.ts'
import * as contract from '../../../clients/console/contract/schemas.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { field, record } from '../../protocol/schema-formats/avro/schemas.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'
import { EMAIL, FIELDS, ORDER, startShop, TO_ADDRESS } from './shop.ts'

test('subjects in /api', async t => {
  const { client, register, fill, ask, read } = await startShop(t)
  t.strictSame(await read('subjects', contract.SubjectList), { noRegistry: null, total: 0, subjects: [] })
  await fill()
  // A change through /api makes the console read the list of topics again.
  await ask('PATCH topics/orders', {})
  const inherited = { level: 'BACKWARD', isSetHere: false }

  await t.test('the list is searched and paged', async t => {
    t.strictSame(await read('subjects?search=ORDERS&offset=1&limit=1', contract.SubjectList), {
      noRegistry: null,
      total: 2,
      subjects: [
        { subject: 'orders-value', type: 'AVRO', version: 2, id: 3, compatibility: inherited, topic: 'orders' }
      ]
    })
  })

  await t.test('a version has its references and referrers, and two versions have a diff', async t => {
    shows(t, await read('subjects/orders-value/versions/latest', contract.SchemaVersion), {
      version: 2,
      references: [TO_ADDRESS],
      text: /^{\n {2}"type": "record",\n/
    })
    const { referrers } = await read('subjects/shop%2Faddress/versions/1', contract.SchemaVersion)
    t.strictSame(
      referrers,
      [1, 2].map(version => ({ subject: 'orders-value', version }))
    )
    const { lines }: contract.SchemaDiff = await read('subjects/orders-value/diff/1/latest', contract.SchemaDiff)
    t.strictSame(
      lines.filter(each => each.text.includes('email')).map(each => each.kind),
      ['added']
    )
    await register('..', 'int')
    for (const path of ['subjects/..', 'subjects/-?subject=..'])
      shows(t, await read(path, contract.Subject), { subject: '..', versions: [1] })
  })

  await t.test('the level is set and unset, and other settings stay', async t => {
    const level = async () => (await read('subjects/orders-key', contract.Subject)).compatibility
    await client.setConfig('orders-key', { normalize: true })
    await ask('PATCH subjects/orders-key', { compatibility: 'FULL' })
    t.strictSame(await level(), { level: 'FULL', isSetHere: true })
    await ask('PATCH subjects/orders-key', { compatibility: null })
    t.strictSame([await level(), (await client.config('orders-key'))?.normalize], [inherited, true])
  })

  await t.test('a record is encoded with the subjects of its key and value', async t => {
    const schemas = { keySchema: { subject: 'orders-key' }, valueSchema: { subject: 'orders-value' } }
    t.equal((await ask('POST topics/orders/records', { key: 'c-1', value: ORDER, ...schemas })).status, 200)
    t.strictSame(await ask('POST topics/orders/records', { value: ORDER.replace('"Brno"', '5'), ...schemas }), {
      status: 400,
      data: {
        error: 'the value does not fit orders-value version 2: Order.to.city: expected a string, but found 5',
        code: 'ERR_USAGE'
      }
    })
    const { records }: RecordPage = (await ask('GET topics/orders/records')).data
    t.strictSame(
      records.map(({ key, value }) => [key?.decoded?.text, value?.decoded?.text]),
      [['"c-1"', ORDER]]
    )
  })

  await t.test('topics and subjects find each other by names, references and records', async t => {
    await ask('POST topics/events/records', {
      value: '{"city":"Brno"}',
      valueSchema: { subject: 'shop/address', version: 1 }
    })
    t.strictSame(await read('subjects/shop%2Faddress/topics', contract.TopicsOfSubject), {
      topics: [
        { topic: 'orders', foundBy: 'reference' },
        { topic: 'events', foundBy: 'records' }
      ],
      unread: 0
    })
    for (const subject of ['orders-shop.Refund', 'orders-eu', 'orders-eu-value']) await register(subject, 'long')
    const subjectsOf = async (topic: string): Promise<string[]> => {
      const { subjects }: contract.SubjectsOfTopic = await read(`topics/${topic}/subjects`, contract.SubjectsOfTopic)
      return subjects.map(each => `${each.subject} ${each.foundBy}`)
    }
    t.strictSame(await subjectsOf('orders'), ['orders-key name', 'orders-shop.Refund name', 'orders-value name'])
    t.strictSame(await subjectsOf('events'), ['shop/address records'])
  })

  await t.test('the topic of the registry is internal', async t => {
    shows(t, (await ask('GET topics?search=_schemas')).data, { total: 0 })
    shows(t, (await ask('GET topics?search=_schemas&internal=true')).data, { topics: [{ isInternal: true }] })
    shows(t, (await ask('GET topics/_schemas')).data, { isInternal: true })
  })

  await t.test('a schema is checked without a write, and registered once', async t => {
    const draft = (...fields: typeof FIELDS) => ({
      schema: JSON.stringify(record('shop.Order', ...FIELDS, ...fields)),
      references: [TO_ADDRESS]
    })
    const post = (action: string, body: object) => ask(`POST subjects/drafts-value/${action}`, body)
    shows(t, (await post('check', draft())).data, { isCompatible: true, comparedWith: [] })
    shows(t, (await post('versions', draft())).data, { version: 1, isNew: true })
    shows(t, (await post('versions', draft())).data, { version: 1, isNew: false })
    const breaking = draft(field('total', 'int'))
    const { data } = await post('check', breaking)
    t.ok(Value.Check(contract.SchemaVerdict, data))
    shows(t, data, { isCompatible: false, findings: [{ path: /total/, breaks: 'new readers' }] })
    shows(t, await post('versions', breaking), { status: 409 })
    shows(t, (await post('check', draft(EMAIL))).data, { isCompatible: true, registeredAs: null })
    t.strictSame(await client.versions('drafts-value'), [1])
    for (const [type, schema] of Object.entries({
      PROTOBUF: 'syntax = "proto3"; message A { int32 a = 1; }',
      JSON: '{"type":"object","properties":{}}'
    })) {
      await ask(`POST subjects/${type}/versions`, { schema })
      shows(t, await client.version(type, 1), { schemaType: type })
    }
  })

  await t.test('a request that cannot succeed says why', async t => {
    await client.setMode('orders-value', 'READONLY')
    const cases: [string, object | undefined, number, RegExp][] = [
      ['GET subjects/order-value', undefined, 404, /did you mean 'orders-value'/],
      ['GET subjects/orders-value/versions/3', undefined, 404, /it has versions 1, 2/],
      ['GET subjects/orders-value/diff/0/1', undefined, 400, /'0' is not a version/],
      ['GET topics/none/subjects', undefined, 404, /there is no topic 'none'/],
      ['POST subjects/orders-value/versions', { schema: '"int"' }, 422, /read-only/],
      ['POST subjects/new/check', { schema: '{', type: 'AVRO' }, 400, /line 1, column 2/],
      ['POST subjects/new/versions', { schema: ' ' }, 400, /the schema/],
      ['POST subjects/new/check', { schema: '{"$ref":"package.json"}', type: 'JSON' }, 404, /no subject package.json/],
      ['PATCH subjects/none', { compatibility: 'FULL' }, 404, /there is no subject 'none'/],
      ['PATCH subjects/orders-key', { compatibility: 'SOME' }, 400, /compatibility/],
      ['PATCH subjects/orders-value', { compatibility: 'FULL' }, 422, /read-only/],
      ['POST topics/orders/records', { value: '{', valueSchema: { subject: 'orders-value' } }, 400, /line 1, column 2/],
      [
        'POST topics/orders/records',
        { value: '1', valueSchema: { subject: 'none' } },
        404,
        /there is no subject 'none'/
      ]
    ]
    for (const [line, body, status, error] of cases) shows(t, await ask(line, body), { status, data: { error } }, line)
  })
})

test('without a registry, the lists say how to turn it on', longOnly, async t => {
  const { address } = await startConsole(t, ['moldau.schema.registry=off'])
  shows(t, JSON.parse((await send(address, {}, 'GET /api/subjects')).text), {
    noRegistry: /moldau.schema.registry=on/,
    total: 0
  })
  t.equal((await send(address, {}, 'GET /api/subjects/orders-value')).status, 404)
})
