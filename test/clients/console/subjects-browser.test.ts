// The pages of subjects in Chromium.
import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { field, record } from '../../protocol/schema-formats/avro/schemas.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { FIELDS, ORDER, startShop, TO_ADDRESS } from './shop.ts'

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
  t.equal(await page.getByRole('textbox', { name: /^Value/ }).inputValue(), ORDER)
  await write(ORDER.replace('Brno', 'Praha'))
  await page.getByText('--schema orders-value --schema-version 2').waitFor()
  await page.getByText('Written.').waitFor()
  shows(t, (await ask('GET topics/orders/records?columns=value.to.city')).data, {
    records: [{ cells: ['Praha'] }, { cells: ['Brno'] }]
  })
})

test('the page checks and registers schemas, except in a read-only subject', LONG_IN_CHROMIUM, async t => {
  const { address, client, fill } = await startShop(t)
  await fill()
  const page = await openPage(t, `${address}/#/schemas/orders-value`)
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const withTotal = (more: Record<string, unknown>): string =>
    JSON.stringify(record('shop.Order', ...FIELDS, field('total', 'int', more)))
  await press('Register a new version')
  await press('Check')
  await page.getByText('This schema is already version 2.').waitFor()
  await page.getByRole('textbox', { name: /^Schema/ }).fill(withTotal({}))
  await press('Register')
  t.match(await page.getByRole('alert').textContent(), /Not compatible with version 2 \(BACKWARD\).*total/)
  await page
    .getByLabel('Or load a file')
    .setInputFiles({ name: 'order.avsc', mimeType: 'text/plain', buffer: Buffer.from(withTotal({ default: 0 })) })
  await page.getByRole('alert').waitFor({ state: 'detached' })
  await press('Register')
  await page.locator('.token-string', { hasText: '"total"' }).waitFor()
  shows(t, await client.version('orders-value', 'latest'), { version: 3, references: [TO_ADDRESS] })

  await client.setMode('orders-value', 'READONLY')
  await page.reload()
  await press('Check a schema')
  await page.getByRole('dialog').waitFor()
  t.equal(await page.getByRole('button', { name: 'Register' }).count(), 0)
})
