// The console with a very large record, and on a narrow screen.
import { test } from 'tap'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'

test('the page truncates a 20 MB record, and says that the record is truncated', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t, ['message.max.bytes=30000000'])
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const writer = await RecordWriter.open(remote, { compression: 'none' })
  await writer.write({ topic: 'orders', key: null, value: Buffer.alloc(20 * 2 ** 20, 'large ') })
  await writer.flush()
  const page = await openPage(t, `${address}/#/topics/orders`)
  const details = page.waitForResponse(/partitions\/0\/records\/0$/)
  await page.getByRole('list', { name: 'Records' }).getByRole('button').click()
  t.ok((await (await details).body()).length < 2 * 2 ** 20)
  await page.getByText('Only the start of 20 MB is shown.').waitFor()
})

test('the settings of a topic fit on a screen of 375 px, with their values and buttons', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await createEach(remote, [{ name: 'orders', partitions: 1 }])
  const page = await openPage(t, `${address}/#/topics/orders/settings`, 375)
  const box = await page.getByRole('button', { name: 'Change retention.ms' }).boundingBox()
  t.ok(box !== null && box.x + box.width <= 375)
})
