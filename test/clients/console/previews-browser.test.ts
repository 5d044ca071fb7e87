// The dialogs of a group and its list of dead letters in Chromium. dialogs.test.ts has what all dialogs have in common.
import type { Page } from 'playwright-core'
import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { Stage } from '../queue/stage.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { HeldRequests } from './held-requests.ts'
import { Workbench } from './workbench.ts'

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()

test('the page of a group', LONG_IN_CHROMIUM, async t => {
  const bench = await Workbench.onOneBroker(t)
  const groups = `${bench.address}/#/groups`

  await t.test('the preview counts what a group without a commit skips', async t => {
    await bench.topic('a', 40)
    const member = await GroupMember.open(bench.remote, 'a', ['a'])
    await member.join()
    const page = await openPage(t, `${groups}/a`)
    await press(page, 'Reset offsets')
    await page.getByLabel('Continue at').selectOption('end')
    await press(page, 'Preview')
    t.equal(await page.locator('dialog td').last().textContent(), '40 skipped')
    await member.leave()
  })

  await t.test('a preview that arrives after an edit is not shown, and a time can be typed', async t => {
    await bench.topic('b', 100)
    await bench.commit('b', 100)
    const page = await openPage(t, `${groups}/b`)
    await press(page, 'Reset offsets')
    const time = page.getByLabel(/^Time/)
    await time.fill('2020-03-04T05:06:07')
    await time.focus()
    for (const key of ['Tab', 'Tab', ...'2021']) await page.keyboard.press(key)
    t.equal(await time.inputValue(), '2021-03-04T05:06:07')
    await page.getByLabel('Continue at').selectOption('offset')
    const offset = page.getByRole('spinbutton', { name: 'Offset' })
    await offset.fill('95')
    const requests = await HeldRequests.of(page)
    requests.hold()
    await press(page, 'Preview')
    await offset.fill('9')
    requests.release()
    await page.locator('dialog footer [aria-disabled=false]').waitFor()
    t.equal(await page.locator('dialog table').count(), 0)
    await press(page, 'Preview')
    await page.getByText('91 again').waitFor()
    await press(page, 'Reset the offsets')
    await page.getByText('The offsets were reset').waitFor()
    t.strictSame(await bench.committed('b'), [9])
  })

  await t.test('dead letters that were never shown are not dismissed', async t => {
    await bench.queue('c', 45)
    const page = await openPage(t, `${groups}/c`)
    await press(page, 'Dismiss dead letters')
    await page.getByText('Dismiss 45 records').waitFor()
    await bench.do('POST groups/c/dismiss', {})
    await bench.fail('c', 45, 49)
    await press(page, 'Dismiss 45 records')
    t.match(await page.getByRole('dialog').getByRole('alert').textContent(), /list of dead letters has changed/)
    t.equal(await bench.pending('c'), 4)
    await press(page, 'Preview')
    await page.getByText('Dismiss 4 records').waitFor()
  })

  await t.test('two browsers that confirm a redrive together send each record once', async t => {
    await bench.queue('d', 20)
    const pages = [await openPage(t, `${groups}/d`), await openPage(t, `${groups}/d`)]
    for (const page of pages) await press(page, 'Redrive dead letters')
    for (const page of pages) await page.getByText('Redrive 20 records').waitFor()
    await Promise.all(pages.map(page => press(page, 'Redrive 20 records')))
    for (const page of pages) await page.getByText(/Sent 20 records back|has changed since/).waitFor()
    t.equal(await bench.end('d'), 120)
  })

  await t.test('dead letters have pages, and a dismissal obeys the search', async t => {
    await bench.queue('e', 60)
    const page = await openPage(t, `${groups}/e`)
    const list = page.getByRole('region', { name: 'Dead letters' })
    for (const [button, first, rows] of [
      ['Next', 25, 25],
      ['Next', 50, 10],
      ['Previous', 25, 25]
    ] as const) {
      await press(page, button)
      await list.locator('tbody tr').first().getByText(`record ${first}`).waitFor()
      t.equal(await list.locator('tbody tr').count(), rows)
    }
    await page.getByLabel('Filter the dead letters').fill('record 1')
    await page.keyboard.press('Enter')
    await press(page, 'Dismiss dead letters')
    await press(page, 'Dismiss 11 records')
    await press(page, 'Done')
    t.equal(await bench.pending('e'), 49)
  })

  await t.test('Escape does not wait for a preview', async t => {
    const page = await openPage(t, `${groups}/e`)
    const requests = await HeldRequests.of(page)
    requests.hold()
    await press(page, 'Redrive dead letters')
    await page.locator('dialog footer [aria-disabled=true]').waitFor()
    await page.keyboard.press('Escape')
    await t.resolves(page.locator('dialog').waitFor({ state: 'detached' }))
  })

  await t.test('a write whose response was lost is not written again, but a repetition is', async t => {
    await bench.topic('f')
    const page = await openPage(t, `${bench.address}/#/topics/f`)
    await press(page, 'Write a record')
    await page.route('**/api/topics/f/records', route => route.fetch().then(() => route.abort()), { times: 1 })
    await press(page, 'Write')
    await page.locator('dialog .problem').waitFor()
    t.equal(await bench.end('f'), 1)
    await press(page, 'Write')
    await page.getByText('Written.').waitFor()
    t.equal(await bench.end('f'), 1)
    await press(page, 'Repeat')
    await page.getByText('Written (2 times)').waitFor()
    t.equal(await bench.end('f'), 2)
  })

  await t.test("saved attempts last until a worker's option replaces them, as the dialog says", async t => {
    await Stage.use(bench.bootstrap, 'g', async stage => {
      await stage.fill(['1'])
      await stage.take(1)
      const page = await openPage(t, `${groups}/g`)
      const attempts = page.getByRole('spinbutton', { name: 'Attempts' })
      await press(page, 'Retries')
      await attempts.fill('7')
      await page.getByLabel('Failed jobs').selectOption('skip')
      t.match(await page.locator('dialog .warning').textContent(), /worker whose code sets attempts/)
      await press(page, 'Save')
      await page.locator('dialog').waitFor({ state: 'detached' })
      for (const [options, shown] of [
        [{}, '7'],
        [{ attempts: 3 }, '3']
      ] as const) {
        await stage.write(['next'])
        await stage.take(1, 'accept', options)
        await page.reload()
        await press(page, 'Retries')
        t.strictSame([await attempts.inputValue(), await page.getByLabel('Failed jobs').inputValue()], [shown, 'skip'])
      }
    })
  })
})
