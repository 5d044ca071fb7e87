// The page of a queue in Chromium.

import type { Page } from 'playwright-core'
import { test } from 'tap'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { ofGroup, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { setShareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { QUEUE_SETTINGS, Stage } from '../queue/stage.ts'
import { isAccessible } from './accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startProcess } from './console-process.ts'

const SETTINGS = Object.entries(QUEUE_SETTINGS).map(each => each.join('='))

/** Saves the open dialog, and returns the body of its request. */
async function savedBy(page: Page): Promise<unknown> {
  const sent = page.waitForRequest(each => each.method() === 'PATCH')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.locator('dialog').waitFor({ state: 'detached' })
  return (await sent).postDataJSON()
}

test('the queue page can enable dead letters and redrive them', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap } = await startProcess(t, SETTINGS)
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill([`<b>first</b>${'x'.repeat(300)}`])
    const next = stage.worker({ deadLetters: false })
    const job = await next()
    const page = await openPage(t, `${address}/#/groups/orders`)
    await page.getByRole('row', { name: /in progress for .* moldau-queue/ }).waitFor()
    await isAccessible(t, page, 'a queue')
    await page.getByRole('button', { name: 'Retries' }).click()
    await page.getByLabel('Failed jobs').selectOption('keep')
    t.strictSame(await savedBy(page), { settings: {}, deadLetterTopic: '' })
    await page.getByRole('button', { name: 'Retries' }).click()
    t.equal(await page.getByRole('dialog').getByLabel('Backoff').inputValue(), '')
    await page.getByRole('dialog').getByLabel('Backoff').fill('7')
    await page.getByText('Add a unit').waitFor()
    await page.getByRole('dialog').getByLabel('Backoff').fill('7s ')
    await page.getByText('moldau group configure orders --retry-pause 7s').waitFor()
    await isAccessible(t, page, 'the dialog for retries')
    t.strictSame(await savedBy(page), { settings: { 'moldau.share.retry.backoff.ms': '7s' } })
    await page.getByRole('heading', { name: 'Settings' }).click()
    await page.getByRole('row', { name: /moldau.share.retry.backoff.ms .* 7s 7000 milliseconds/ }).waitFor()
    await page
      .getByRole('row', { name: /^share.delivery.count.limit/ })
      .getByRole('button')
      .click()
    await page.getByRole('button', { name: 'Save' }).click()
    await page.locator('dialog').waitFor({ state: 'detached' })
    const [settings] = await settingsOf(stage.remote, [ofGroup('orders')], ['share.delivery.count.limit'])
    shows(t, settings, [{ isSetHere: false }], 'an untouched default is not stored')
    await job.reject(new Error('no such address'))
    await stage.finished()
    await page.getByRole('row', { name: /<b>first.* no such address Redrive/ }).waitFor()
    await page.getByRole('button', { name: 'Redrive dead letters' }).click()
    await page.getByText('Nothing has changed yet.').waitFor()
    await page.getByRole('dialog').getByText('<b>first</b>').waitFor()
    await isAccessible(t, page, 'the dialog for dead letters')
    await page.setViewportSize({ width: 375, height: 500 })
    const fits = `[...document.querySelectorAll('dialog, dialog .scroll')].every(each => each.scrollWidth <= each.clientWidth)
      && document.querySelector('dialog footer button').getBoundingClientRect().bottom <= innerHeight`
    t.equal(await page.evaluate(fits), true, 'the dialog fits a small window')
    await page.getByRole('button', { name: 'Redrive 1 record' }).click()
    await page.getByText('Sent 1 record back.').waitFor()
    shows(t, await next(), { offset: 1, text: job.text })
  })
})

test('the queue page shows why jobs wait, and can retry, pause and resume', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap, output } = await startProcess(t, SETTINGS)
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill(['<b>', '<b>', '<b>'])
    const next = stage.worker({ order: 'key', deadLetters: false })
    await (await next()).reject()
    await (await next()).release(new Error('<i>no route'), { delayMs: 3_600_000 })
    await stage.queue().add('reminder', { delayMs: 3_600_000 })
    const page = await openPage(t, `${address}/#/groups/orders`)
    await page.getByRole('row', { name: /key <b> .* backing off .* blocks 1 job .* 1 of 5 .*<i>no route/ }).waitFor()
    await page.getByRole('row', { name: /reminder scheduled until/ }).waitFor()
    const retried = next()
    await page.getByRole('button', { name: 'Retry now' }).click()
    shows(t, await retried, { offset: 1, deliveryCount: 2 })
    await page.getByRole('row', { name: /in progress .* 2 of 5 .*<i>no route/ }).waitFor()
    await until(() => /retry-job.*orders/.exec(output()) ?? undefined, 'the audit event')
    await page.getByRole('img', { name: /Jobs per second. done: now/ }).waitFor()
    await page.getByText('has discarded 1 failed or deleted job').waitFor()
    await page.getByRole('button', { name: 'Pause', exact: true }).click()
    await page.getByRole('button', { name: 'Pause delivery' }).click()
    const notice = page.getByText(/paused.*, with 1 job held back/)
    await notice.waitFor()
    await page.locator('.state.warning', { hasText: 'Paused' }).waitFor()
    await isAccessible(t, page, 'a paused queue')
    await page.getByRole('button', { name: 'Resume', exact: true }).click()
    await page.getByRole('button', { name: 'Resume delivery' }).click()
    await notice.waitFor({ state: 'detached' })
    await page.goto(`${address}/#/topics/orders`)
    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByText('This discards up to 3 unfinished jobs of queue orders').waitFor()
  })
})

test('the dead letters of a consumer group can be redriven singly and by filter', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap } = await startProcess(t, SETTINGS)
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill(['apple', 'pear', 'plum', 'last'])
    const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: 'billing', deadLetter: { topic: 'orders-failed', attempts: 1 } })
    t.teardown(() => consumer.disconnect())
    const handled: string[] = []
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message: { offset, value } }) => {
        if (Number(offset) < 3) throw new Error(`no price for ${value}`)
        handled.push(String(value))
      }
    })
    await until(() => handled[0], 'the last record')
    const page = await openPage(t, `${address}/#/groups/billing`)
    const rowOf = (value: string) => page.locator('.jobs tr', { hasText: `no price for ${value}` })
    const confirm = async (value: string): Promise<void> => {
      await page.getByRole('button', { name: 'Redrive 1 record' }).click()
      await page.getByText('Sent 1 record back.').waitFor()
      await page.keyboard.press('Escape')
      await rowOf(value).waitFor({ state: 'detached' })
    }
    await rowOf('pear').getByRole('button', { name: 'Redrive' }).click()
    await confirm('pear')
    await isAccessible(t, page, 'the dead letters')
    await page.getByLabel('Filter the dead letters').fill('plum')
    await page.keyboard.press('Enter')
    await setShareOffsets(stage.remote, 'audit', [{ topic: 'orders', partition: 0, offset: 0 }])
    await page.getByRole('button', { name: 'Redrive all matches' }).click()
    await page.getByText('would process these records again: audit.').waitFor()
    t.ok(await page.getByRole('button', { name: 'Redrive 1 record' }).isDisabled())
    await page.getByLabel('Send them anyway').check()
    await confirm('plum')
    await until(() => handled[2], 'the redriven records')
    t.strictSame(handled, ['last', 'pear', 'plum'])
  })
})
