// Takes every dialog that changes something through a failed request, a slow one, a double click, and a change by a
// second user. A new dialog needs a row in dialog-table.ts.
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Page } from 'playwright-core'
import { type Test, test } from 'tap'
import { PROJECT } from '../../harness/directories.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { HARMLESS, ON_ONE_BROKER, ON_THREE_BROKERS, type Row, type Scene, WITH_SECURITY } from './dialog-table.ts'
import { HeldRequests } from './held-requests.ts'
import { Workbench } from './workbench.ts'

const PAGE = join(PROJECT, 'clients', 'console', 'page')

test('the table has every dialog of the page', async t => {
  const files = readdirSync(PAGE, { recursive: true, encoding: 'utf8' }).filter(each => each.endsWith('.tsx'))
  const found = files.flatMap(file =>
    readFileSync(join(PAGE, file), 'utf8')
      .split(/^(?:export )?(?:function|const) /m)
      .filter(text => /<dialog[\s>]|<(Action|Preview|Write)?Dialog\b/.test(text))
      .map(text => `${file.replaceAll(sep, '/')} ${/^\w+/.exec(text)}`)
  )
  const rows = [ON_ONE_BROKER, WITH_SECURITY, ON_THREE_BROKERS].flatMap(each => Object.values(each))
  t.strictSame(found.sort(), [...new Set([...rows.map(each => each.dialog), ...HARMLESS])].sort())
})

const buttonOf = (page: Page, name: string | RegExp) =>
  page.locator('dialog').getByRole('button', { name, exact: true })
const typedIn = (page: Page) =>
  page.evaluate(`[...document.querySelectorAll('dialog :is(input, textarea, select)')].map(each => each.value)`)
const isIdle = (page: Page) => page.locator('dialog footer [aria-disabled=true]').first().waitFor({ state: 'detached' })
const hasSucceeded = (page: Page) => page.locator('body:not(:has(dialog form)), dialog .notice.ok').first().waitFor()

async function reaches(t: Test, row: Row, scene: Scene, wanted: unknown): Promise<void> {
  const what = `the state ${JSON.stringify(wanted)}`
  t.strictSame(
    await eventually(
      () => row.state(scene),
      each => isDeepStrictEqual(each, wanted),
      { what, limitMs: 20_000 }
    ),
    wanted
  )
}

async function begin(row: Row, scene: Scene): Promise<void> {
  const path = await row.prepare(scene)
  await scene.page.goto('about:blank')
  await scene.page.goto(`${scene.bench.address}/#/${path}`)
  await scene.page.evaluate(
    `history.replaceState(null, '', '#/'); history.pushState(null, '', ${JSON.stringify(`#/${path}`)})`
  )
  await row.open(scene)
  await buttonOf(scene.page, row.verb).click({ trial: true })
}

async function fails(t: Test, row: Row, scene: Scene, requests: HeldRequests): Promise<void> {
  const { page } = scene
  const before = [await row.state(scene), await typedIn(page)]
  await page.mouse.click(2, 2)
  t.equal(
    await page.evaluate(`Promise.all(Object.values(navigation.back())).then(() => 'left', () => 'stayed')`),
    'stayed',
    'Back'
  )
  requests.fails = true
  for (const name of [row.verb, row.preview ?? row.verb]) {
    const failed = page.waitForEvent('requestfailed', each => each.method() !== 'GET')
    await buttonOf(page, name).click()
    await failed
    await isIdle(page)
    await page.locator('dialog .problem').waitFor()
  }
  requests.fails = false
  t.strictSame([await row.state(scene), await typedIn(page)], before, 'a failure and a click beside it change nothing')
  if (row.preview === undefined) return
  t.equal(await buttonOf(page, row.verb).count(), 0, 'there is no confirmation without a preview')
  await buttonOf(page, row.preview).click()
}

async function isSentOnce(t: Test, row: Row, scene: Scene, requests: HeldRequests): Promise<void> {
  const { page } = scene
  const button = buttonOf(page, row.verb)
  await button.click({ trial: true })
  const first = requests.count + 1
  requests.hold()
  await button.dblclick()
  await until(() => requests.count >= first)
  await page.keyboard.press('Enter')
  await page.keyboard.press('Escape')
  await row.state(scene)
  t.strictSame([requests.count, await button.isDisabled()], [first, true], 'the dialog waits for one slow request')
  requests.release()
  await hasSucceeded(page)
  // On a fast link, the second click of a double click follows the response.
  const sent = requests.count
  if (await button.isVisible()) await button.hover({ force: true })
  await page.mouse.down({ clickCount: 2 })
  await page.mouse.up({ clickCount: 2 })
  await reaches(t, row, scene, row.done)
  t.equal(requests.count, sent, 'a late second click sends nothing')
  if (!(await button.isVisible())) return
  await page.locator('dialog textarea:enabled').first().fill('edited')
  await t.resolves(page.locator('dialog .notice.ok').waitFor({ state: 'detached' }), 'an edit removes the notice')
}

async function meetsSecondUser(t: Test, row: Row, scene: Scene): Promise<void> {
  const { page } = scene
  await row.interfere(scene)
  const before = await row.state(scene)
  await buttonOf(page, row.verb).click()
  if ('state' in row.outcome) {
    await hasSucceeded(page)
    return await reaches(t, row, scene, row.outcome.state)
  }
  t.match(await page.locator('dialog .problem').first().textContent(), row.outcome.refusal)
  t.strictSame(await row.state(scene), before, 'the refused action has changed nothing')
}

async function takeThrough(t: Test, rows: Readonly<Record<string, Row>>, bench: Workbench, page: Page): Promise<void> {
  const requests = await HeldRequests.of(page)
  for (const [title, row] of Object.entries(rows)) {
    await t.test(title, async t => {
      requests.fails = false
      requests.release()
      const name = title.replaceAll(' ', '-')
      const alone = { bench, page, name: `${name}-1` }
      await begin(row, alone)
      await fails(t, row, alone, requests)
      await isSentOnce(t, row, alone, requests)
      const shared = { bench, page, name: `${name}-2` }
      await begin(row, shared)
      await meetsSecondUser(t, row, shared)
    })
  }
}

test('the dialogs of topics, groups and schemas', LONG_IN_CHROMIUM, async t => {
  const bench = await Workbench.onOneBroker(t)
  await takeThrough(t, ON_ONE_BROKER, bench, await openPage(t, bench.address))
})

test('the dialogs of users, ACLs and quotas', LONG_IN_CHROMIUM, async t => {
  const bench = await Workbench.withSecurity(t)
  const page = await openPage(t, `${bench.address}/#/login`)
  await page.getByRole('textbox', { name: 'User name' }).fill('admin')
  await page.getByLabel('Password').fill('admin-password')
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Log out' }).waitFor()
  await takeThrough(t, WITH_SECURITY, bench, page)
})

test('the dialogs of brokers', LONG_IN_CHROMIUM, async t => {
  const { bench } = await Workbench.onThreeBrokers(t)
  await takeThrough(t, ON_THREE_BROKERS, bench, await openPage(t, bench.address))
})
