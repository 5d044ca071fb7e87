// The page of a queue in Chromium.

import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { QUEUE_SETTINGS, Stage } from '../queue/stage.ts'
import { isAccessible } from './accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startProcess } from './console-process.ts'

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
    await page.getByRole('row', { name: /in work for .* moldau-queue/ }).waitFor()
    await isAccessible(t, page, 'a queue')
    await page.getByRole('button', { name: 'Retries' }).click()
    await page.getByLabel('Pause before a retry').fill('7s')
    await page.getByLabel('Failed records').selectOption('keep')
    await page.getByText('moldau group configure orders --dead-letters --deliveries 5 --retry-pause 7s').waitFor()
    await isAccessible(t, page, 'the dialog for retries')
    await page.getByRole('button', { name: 'Save' }).click()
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

test('the queue page shows blocked keys and discards, and can pause and resume', LONG_IN_CHROMIUM, async t => {
  const { address, bootstrap } = await startProcess(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  await Stage.use(bootstrap, 'orders', async stage => {
    await stage.fill(['<b>', '<b>', '<b>'])
    const next = stage.worker({ order: 'key' })
    await (await next()).reject()
    await next()
    const page = await openPage(t, `${address}/#/groups/orders`)
    await page.getByRole('row', { name: /"key <b>" .* in work/ }).waitFor()
    await page.getByText('has discarded 1 failed job').waitFor()
    await page.getByRole('button', { name: 'Pause', exact: true }).click()
    await page.getByRole('button', { name: 'Pause delivery' }).click()
    const notice = page.getByText(/paused.*, with 1 job held back/)
    await notice.waitFor()
    await isAccessible(t, page, 'a paused queue')
    await page.getByRole('button', { name: 'Resume', exact: true }).click()
    await page.getByRole('button', { name: 'Resume delivery' }).click()
    await notice.waitFor({ state: 'detached' })
  })
})
