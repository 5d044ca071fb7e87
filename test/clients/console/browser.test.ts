// Every page and action of the console in Chromium.

import { createServer } from 'node:http'
import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { listen } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { isAccessible } from './accessibility.ts'
import { LONG_IN_CHROMIUM, openPage, WITHOUT_CHROMIUM } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { foreignPage } from './foreign-page.ts'

const HOUR_MS = 3_600_000
const options = { skip: WITHOUT_CHROMIUM }

test('a topic can be created, changed and deleted in the console', options, async t => {
  const { address, bootstrap } = await startConsole(t)
  const page = await openPage(t, address)
  await page.getByText('Nothing needs attention.').waitFor()
  await page.getByText('No topic has records yet.').waitFor()
  await page.getByRole('link', { name: 'Topics', exact: true }).click()
  await page.getByText('There are no topics yet.').waitFor()
  await page.getByRole('button', { name: 'Create a topic' }).click()
  await page.getByLabel('Name', { exact: true }).fill('orders')
  await page.getByLabel('Partitions').fill('2')
  await page.getByLabel('Keep records for').fill('3d')
  const command = `moldau topic create orders -p 2 -s retention.ms=3d -b ${bootstrap}`
  await page.getByText(command, { exact: true }).waitFor()
  await page.getByRole('button', { name: 'Create', exact: true }).click()
  await page.getByRole('heading', { name: 'orders' }).waitFor()
  await page.getByText('The topic has no records yet.').waitFor()

  await page.getByRole('link', { name: 'Settings' }).click()
  await page.getByText('259200000').waitFor()
  await page.getByRole('button', { name: 'Change retention.ms' }).click()
  await page.getByRole('textbox', { name: 'retention.ms' }).fill('soon')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText("'soon' is not a duration").waitFor()
  await page.getByRole('textbox', { name: 'retention.ms' }).fill('1h')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('3600000').waitFor()

  await page.getByRole('link', { name: 'Partitions' }).click()
  await page.getByRole('button', { name: 'Add partitions' }).click()
  await page.getByLabel('New number of partitions').fill('5')
  await page.getByRole('button', { name: 'Add', exact: true }).click()
  await page.getByText('5 partitions').waitFor()

  await page.getByRole('button', { name: 'Delete' }).click()
  const confirm = page.getByRole('button', { name: 'Delete 1 topic' })
  t.ok(await confirm.isDisabled(), 'the name has to be typed first')
  await page.getByLabel('Type the name').fill('orders')
  await confirm.click()
  await page.getByText('There are no topics yet.').waitFor()

  await page.getByRole('cell', { name: /User:ANONYMOUS/ }).waitFor()
  await page.getByRole('button', { name: 'Undelete orders' }).click()
  const undelete = page.waitForRequest('**/undelete')
  await page.getByRole('button', { name: 'Undelete', exact: true }).click()
  t.equal((await undelete).postDataJSON().keepExpired, true)
  await page.getByRole('link', { name: 'Partitions' }).click()
  await page.getByText('5 partitions').waitFor()
})

test(
  'the console writes records, finds them by content and time, and shows them as plain text',
  LONG_IN_CHROMIUM,
  async t => {
    const { address, remote } = await startConsole(t)
    await createEach(remote, [{ name: 'orders', partitions: 2 }])
    const writer = await RecordWriter.open(remote)
    const now = Date.now()
    for (let i = 0; i < 400; i++) {
      const value = Buffer.from(JSON.stringify({ order: i, customer: { id: i % 10 } }))
      const key = Buffer.from(`customer-${i % 10}`)
      await writer.write({ topic: 'orders', key, value, timestamp: now - 48 * HOUR_MS + i * 420_000 })
    }
    await writer.write({ topic: 'orders', key: Buffer.from([0, 255, 1]), value: null })
    await writer.flush()
    const page = await openPage(t, `${address}/#/topics/orders`)
    const records = page.getByRole('list', { name: 'Records' }).getByRole('listitem')
    await page.getByText('50 records of at most 401').waitFor()
    t.match(await records.first().textContent(), /3 B binary.*null/, 'the newest record is on top')

    await page.getByRole('button', { name: 'Write a record' }).click()
    const harmful = '<img src=x onerror="alert(1)"><script>alert(2)</script>'
    await page.getByRole('textbox', { name: /^Key/ }).fill(harmful)
    await page.getByLabel('Value', { exact: true }).fill(harmful)
    await page.getByRole('button', { name: 'Write', exact: true }).click()
    await page.getByText('Written.').waitFor()
    await page.getByRole('button', { name: 'Close' }).click()
    await page.reload()
    await page.getByText('50 records of at most 402').waitFor()
    t.match(await records.first().textContent(), harmful)
    t.equal(await page.locator('main img, main script').count(), 0, 'the record stays text')

    await page.getByLabel('Search in records').fill('value.customer.id=7')
    await page.getByRole('button', { name: 'Search', exact: true }).click()
    await page.getByText('40 records found, 402 of 402 searched').waitFor()
    await records.first().getByRole('button').first().click()
    await page.getByRole('heading', { name: 'Value' }).waitFor()
    t.match(await records.first().textContent(), /"?customer"?: \{.*id: 7/s, 'JSON is shown as a tree')

    const from = new Date(now - 24 * HOUR_MS).toISOString()
    await page.goto(`${address}/#/topics/orders?view=time&from=${from}&search=customer-7`)
    await page.reload()
    await page.getByText(/records found,/).waitFor()
    t.match(await records.first().textContent(), /"order":207/, 'a link opens the same view')
  }
)

test('the live view shows new records, and stays usable while thousands arrive', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const page = await openPage(t, `${address}/#/topics/orders?view=live`)
  await page.getByText('Waiting for new records…').waitFor()
  const writer = await RecordWriter.open(remote)
  await writer.write({ topic: 'orders', key: null, value: Buffer.from('the first one') })
  await writer.flush()
  await page.getByText('the first one').waitFor()
  for (let i = 0; i < 20_000; i++) await writer.write({ topic: 'orders', key: null, value: Buffer.from(`record ${i}`) })
  await writer.flush()
  await page.getByText('record 19999').waitFor()
  await page.getByText(/not shown/).waitFor()
  const shown = await page.getByRole('list', { name: 'Records' }).getByRole('listitem').count()
  t.ok(shown <= 200, `${shown} records are on the page`)
  await page.getByRole('button', { name: 'Pause' }).click()
  await page.getByText('Paused').waitFor()
})

test('the group page shows lag, members and causes of rebalances, and can reset offsets', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 30; i++) {
    const timestamp = Date.now() - 2 * HOUR_MS
    await writer.write({ topic: 'orders', key: null, value: Buffer.from(`${i}`), timestamp })
  }
  await writer.flush()
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  await member.join()
  member.position({ topic: 'orders', partition: 0, offset: 10 })
  await member.commit()
  const page = await openPage(t, `${address}/#/groups`)
  await page.getByRole('row', { name: /billing classic 2h(\d+m)? 20/ }).waitFor()
  await page.getByRole('link', { name: 'billing' }).click()
  await page
    .getByText(/new member moldau/i)
    .first()
    .waitFor()
  await page.getByRole('button', { name: 'Reset offsets' }).click()
  await page.getByLabel('Continue at').selectOption('start')
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByText('10 again').waitFor()
  await page.getByText('Nothing has changed yet. 1 running member continues there.').waitFor()
  await isAccessible(t, page, 'the preview of a seek')
  await page.getByRole('button', { name: 'Reset the offsets' }).click()
  await page.getByText(/The offsets were reset/).waitFor()
  shows(t, await member.committed([{ topic: 'orders', partition: 0 }]), [{ offset: 0 }])
  // After the seek, the group waits for the removed member. The group cannot be deleted before that member is back and
  // has left.
  await member.join()
  await member.leave()
  const successor = await GroupMember.open(remote, 'billing', ['orders'])
  await successor.join()
  await successor.leave()
  await page.getByText(/Group billing keeps failing in orders-0 at offset 0/).waitFor()
  await page.getByRole('button', { name: 'Close' }).first().click()
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('button', { name: 'Delete the group' }).click()
  await page.getByText('There are no groups yet.').waitFor()
})

test('the console previews a range of records, and replays it into a new topic', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 2 }])
  const writer = await RecordWriter.open(remote)
  for (let i = 0; i < 100; i++)
    await writer.write({ topic: 'orders', key: Buffer.from(`${i}`), value: Buffer.from(`${i}`) })
  await writer.flush()
  const page = await openPage(t, `${address}/#/topics/orders`)
  await page.getByRole('button', { name: 'Replay' }).click()
  await page.getByLabel('Into topic').fill('orders-again')
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByText(/This copies 100 records/).waitFor()
  await page.getByRole('button', { name: 'Copy the records' }).click()
  await page.getByText('100 records copied to orders-again.').waitFor()
  await isAccessible(t, page, 'a finished replay')
  await page.getByRole('link', { name: 'Open orders-again' }).click()
  await page.getByText('50 records of at most 100').waitFor()
})

test(
  'a web page of another origin can neither read nor change anything through the console',
  LONG_IN_CHROMIUM,
  async t => {
    const { address, remote } = await startConsole(t)
    await createEach(remote, [{ name: 'orders', partitions: 1 }])
    const elsewhere = createServer((_, response) => {
      response.setHeader('content-type', 'text/html').end(foreignPage(address))
    })
    const port = await listen(elsewhere)
    t.teardown(() => elsewhere.close())
    for (const host of ['127.0.0.1', 'localhost']) {
      const page = await openPage(t, `http://${host}:${port}`)
      await page.getByText('["","","","",""]').waitFor()
      t.equal(await page.frames()[1]?.getByText('Overview').count(), 0, 'the console does not load in a frame')
      await page.getByRole('button', { name: 'Win a prize' }).click()
      await page.getByText(/pages of .* may not use this broker/).waitFor()
    }
    const { topics } = await remote.metadata(null)
    t.strictSame(
      topics.map(each => each.name),
      ['orders'],
      'nothing has changed'
    )
  }
)

test('a topic page shows a message when the topic is deleted or the broker stops', LONG_IN_CHROMIUM, async t => {
  const { address, remote, child } = await startConsole(t)
  await createEach(remote, [{ name: 'orders' }])
  const page = await openPage(t, `${address}/#/topics/orders`)
  await page.getByText('The topic has no records yet.').waitFor()
  await page.evaluate(() => fetch('api/topics/orders', { method: 'DELETE' }))
  await page
    .getByRole('alert')
    .getByText(/there is no topic 'orders'/)
    .waitFor()
  await page.goto(`${address}/#/`)
  await page.getByText('Nothing needs attention.').waitFor()
  child.kill('SIGKILL')
  await page.getByText(/has not responded since/).waitFor()
  await page.getByText('Old figures').waitFor()
  t.ok(await page.getByRole('link', { name: 'API description' }).isVisible(), 'the older data stays')
  t.equal(await page.getByText(/Nothing needs attention|^running/).count(), 0, 'nothing is claimed to be in order')
})
