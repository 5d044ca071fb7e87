// Subjects in /api and on the page, and writing records with them.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import type { TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { createEach } from '../../../clients/admin/topics.ts'
import type { RecordPage } from '../../../clients/console/contract/contract.ts'
import * as contract from '../../../clients/console/contract/schemas.ts'
import { type Reference, RegistryClient } from '../../../clients/schemas/client.ts'
import { registryOf } from '../../../clients/schemas/through-broker.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { field, record } from '../../protocol/schema-formats/avro/schemas.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'

const ON = 'moldau.schema.registry=on'
const TO_ADDRESS = { name: 'shop.Address', subject: 'shop/address', version: 1 }
const FIELDS = [field('id', 'long'), field('to', 'Address')]
const EMAIL = field('email', ['null', 'string'], { default: null })
const ORDER = '{"id":9007199254740993,"to":{"city":"Brno"},"email":null}'

async function startShop(t: Test) {
  const { address, remote } = await startConsole(t, [ON])
  const client = new RegistryClient(registryOf(remote))
  const register = (subject: string, schema: unknown, ...references: Reference[]): Promise<number> =>
    client.register(subject, { schemaType: 'AVRO', schema: JSON.stringify(schema), references })
  const fill = async (): Promise<void> => {
    await createEach(
      remote,
      ['orders', 'events'].map(name => ({ name, partitions: 1 }))
    )
    await register('shop/address', record('shop.Address', field('city', 'string')))
    await register('orders-value', record('shop.Order', ...FIELDS), TO_ADDRESS)
    await register('orders-value', record('shop.Order', ...FIELDS, EMAIL), TO_ADDRESS)
    await register('orders-key', 'string')
  }
  const ask = async (line: string, body?: unknown) => {
    const [method, path] = line.replace(' ', ' /api/').split(' ')
    const { status, text } = await send(address, { path }, `${method} /`, body)
    return { status, data: JSON.parse(text) }
  }
  const read = async (path: string, schema: TSchema) => {
    const { status, data } = await ask(`GET ${path}`)
    assert.deepEqual([status, ...Value.Errors(schema, data)], [200], JSON.stringify(data))
    return data
  }
  return { address, client, register, fill, ask, read }
}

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

  await t.test('a request that cannot succeed says why', async t => {
    await client.setMode('orders-value', 'READONLY')
    const cases: [string, object | undefined, number, RegExp][] = [
      ['GET subjects/order-value', undefined, 404, /did you mean 'orders-value'/],
      ['GET subjects/orders-value/versions/3', undefined, 404, /it has versions 1, 2/],
      ['GET subjects/orders-value/diff/0/1', undefined, 400, /'0' is not a version/],
      ['GET topics/none/subjects', undefined, 404, /there is no topic 'none'/],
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

test('the page shows subjects and their changes, and writes a record with its schema', LONG_IN_CHROMIUM, async t => {
  const { address, fill, ask } = await startShop(t)
  const page = await openPage(t, `${address}/#/schemas`)
  await page.getByText('There are no subjects yet.').waitFor()
  await fill()
  await ask('PATCH topics/orders', {})
  await page.reload()
  await page.getByRole('link', { name: 'shop/address' }).click()
  await page.getByRole('region', { name: 'Referenced by' }).getByRole('link').last().click()
  await page.getByRole('link', { name: 'Changes' }).click()
  await page.locator('ins', { hasText: '"name": "email"' }).waitFor()
  await page.getByRole('button', { name: 'Change compatibility' }).click()
  await page.getByLabel('Level').selectOption('FULL')
  await page.getByText('moldau schema config orders-value --compatibility FULL').waitFor()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.locator('.facts', { hasText: 'must read each other' }).waitFor()
  await page.setViewportSize({ width: 375, height: 700 })
  t.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true, 'the page fits a phone')
  await page.getByRole('link', { name: 'orders', exact: true }).click()
  await page.getByRole('button', { name: 'Write a record' }).click()
  await page.getByText('--schema orders-value').waitFor()
  const write = async (json: string): Promise<void> => {
    await page.getByRole('textbox', { name: /^Value/ }).fill(json)
    await page.getByRole('button', { name: 'Write', exact: true }).click()
  }
  await write('{"id":1}')
  await page.getByRole('alert').getByText('Order.to: is missing, and has no default').waitFor()
  await write(ORDER)
  await page.getByText('Written.').waitFor()
  await page.reload()
  await page.getByRole('button', { name: /Brno/ }).click()
  await page.getByRole('button', { name: 'Write a copy' }).click()
  await page.getByText('--schema orders-value --schema-version 2').waitFor()
  t.equal(await page.getByRole('textbox', { name: /^Value/ }).inputValue(), ORDER)
})
