// The page of a queue in Chromium.

import type { Page } from 'playwright-core'
import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { QUEUE_SETTINGS, Stage } from '../queue/stage.ts'
import { isAccessible } from './accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startProcess } from './console-process.ts'

/** Saves the open dialog, and returns the body of its request. */
async function savedBy(page: Page): Promise<unknown> {
  const sent = page.waitForRequest(each => each.method() === 'PATCH')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.locator('dialog').waitFor({ state: 'detached' })
  return (await sent).postDataJSON()
}

test('the queue page can enable dead letters and redrive them', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap } = await startProcess(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill([`<b>first</b>${'x'.repeat(300)}`])
    const next = stage.worker()
    const job = await next()
    const page = await openPage(t, `${address}/#/groups/orders`)
    await page.getByRole('row', { name: /in progress for .* moldau-queue/ }).waitFor()
    await isAccessible(t, page, 'a queue')
    await page.getByRole('button', { name: 'Retries' }).click()
    await page.getByLabel('Failed jobs').selectOption('keep')
    t.strictSame(await savedBy(page), { settings: {}, deadLetterTopic: '' })
    await page.getByRole('button', { name: 'Retries' }).click()
    t.equal(await page.getByRole('dialog').getByLabel('Backoff').inputValue(), '')
    await page.getByRole('dialog').getByLabel('Backoff').fill('7s')
    await page.getByText('moldau group configure orders --retry-pause 7s').waitFor()
    await isAccessible(t, page, 'the dialog for retries')
    t.strictSame(await savedBy(page), { settings: { 'moldau.share.retry.backoff.ms': '7s' } })
    await page.getByRole('row', { name: /moldau.share.retry.backoff.ms .* 7s 7000 milliseconds/ }).waitFor()
    await job.reject()
    await stage.finished()
    await page.getByRole('button', { name: 'Redrive dead letters' }).click()
    await page
      .getByText('Nothing has changed yet. Every other group that reads orders sees these records again.')
      .waitFor()
    await page.getByText('<b>first</b>').waitFor()
    await isAccessible(t, page, 'the dialog for dead letters')
    await page.setViewportSize({ width: 375, height: 500 })
    const fits = `[...document.querySelectorAll('dialog, dialog .scroll')].every(each => each.scrollWidth <= each.clientWidth)
      && document.querySelector('dialog footer button').getBoundingClientRect().bottom <= innerHeight`
    t.equal(await page.evaluate(fits), true, 'the dialog fits a small window')
    await page.getByRole('button', { name: 'Send 1 record back' }).click()
    await page.getByText('Sent 1 record back.').waitFor()
    shows(t, await next(), { offset: 1, text: job.text })
  })
})

test('the queue page shows why jobs wait, and can retry, pause and resume', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap, output } = await startProcess(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill(['<b>', '<b>', '<b>'])
    const next = stage.worker({ order: 'key' })
    await (await next()).reject()
    await (await next()).release(new Error('<i>no route'), { delayMs: 3_600_000 })
    await stage.queue().add('reminder', { delayMs: 3_600_000 })
    const retried = next()
    const page = await openPage(t, `${address}/#/groups/orders`)
    await page.getByRole('row', { name: /key <b> .* backing off .* blocks 1 job .* 1 of 5 .*<i>no route/ }).waitFor()
    await page.getByRole('row', { name: /reminder scheduled until/ }).waitFor()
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
  })
})
