// What the page of the console shows in an outage, and when its own broker has gone.
import { test } from 'tap'
import { needsUnix } from '../../systems.ts'
import { LONG_IN_CHROMIUM, openPage } from '../console/chromium.ts'
import { allAreContent, threeNodes } from './scene.ts'

const OPTIONS = { skip: needsUnix('SIGSTOP').skip || LONG_IN_CHROMIUM.skip }

test('the page names the other consoles when its broker hangs, and shows the cause on every view', OPTIONS, async t => {
  const { cluster, from, kill } = await threeNodes(t)
  await Promise.all([1, 2, 3].map(id => allAreContent(from(id))))
  const page = await openPage(t, 'about:blank')
  page.setDefaultTimeout(60_000)
  const known = page.waitForResponse(async response => {
    return response.url().endsWith('/api/nodes') && (await response.text()).match(/"consoleUrl":"/g)?.length === 3
  })
  await page.goto(from(1).console)
  await known
  await page.getByText('Nothing needs attention.').waitFor()

  cluster.process(1).pause()
  const alert = page.getByRole('alert')
  await alert.getByText(/Broker 1, which serves this console, has not responded since/).waitFor()
  t.strictSame(
    await alert.getByRole('link').allTextContents(),
    [2, 3].map(id => `${from(id).console}/`)
  )
  t.equal(await page.getByText(/^running|Nothing needs attention/).count(), 0)

  await Promise.all([1, 3].map(kill))
  await alert.getByRole('link').first().click()
  await page.getByText('2 of 3 voters are down: 1, 3').waitFor()
  await page.getByText('running, no controller').waitFor()
  t.equal(await page.getByText('Every group has read everything.').count(), 0)
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Topics' }).click()
  await page.getByText('Figures on this page may be old').waitFor()
  await page.getByRole('link', { name: 'orders' }).waitFor()
})
