// What the page of the console shows in an outage, and when its own broker has gone.

import { test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { createEach, whenKnown } from '../../../clients/operations/topics.ts'
import { needsUnix } from '../../systems.ts'
import { isAccessible } from '../console/accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from '../console/chromium.ts'
import { allAreContent, threeNodes, withClient } from './scene.ts'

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
  await isAccessible(t, page, 'the page of a lost broker')

  await Promise.all([1, 3].map(kill))
  await alert.getByRole('link').first().click()
  await page.getByText('2 of 3 voters are down: 1, 3').waitFor()
  await page.getByText('running, no controller').waitFor()
  await isAccessible(t, page, 'the overview in an outage')
  t.equal(await page.getByText('Every group has read everything.').count(), 0)
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Topics' }).click()
  await page.getByText('Figures on this page may be old').waitFor()
  await page.getByRole('link', { name: 'orders' }).waitFor()
})

test('a group is not shown as healthy while it cannot read, or while nobody knows', LONG_IN_CHROMIUM, async t => {
  const { addressOf, from, kill } = await threeNodes(t, [
    'group.initial.rebalance.delay.ms=0',
    'offsets.topic.num.partitions=1'
  ])
  await allAreContent(from(1))
  await withClient(addressOf(1), async remote => {
    await createEach(remote, [{ name: 'single', partitions: 3, replicas: 1 }])
    await whenKnown(remote, 'single')
    const member = await GroupMember.open(remote, 'billing', ['single'])
    for (const each of (await member.join()).partitions) member.position({ ...each, offset: 0 })
    await member.commit()
    const page = await openPage(t, `${from(1).console}/#/groups`)
    page.setDefaultTimeout(60_000)
    await page.locator('.state.ok', { hasText: 'Stable' }).waitFor()

    await kill(3)
    await page.getByRole('row', { name: /billing 1 without leader .* cannot read 1 partition/ }).waitFor()
    t.equal(await page.locator('.state.ok').count(), 0)
    const ofGroup = await openPage(t, `${from(1).console}/#/groups/billing`)
    ofGroup.setDefaultTimeout(60_000)
    await ofGroup.getByText('cannot read 1 partition').waitFor()
    const overview = await openPage(t, from(1).console)
    const cause = overview.locator('.notice', { hasText: 'Broker 3 is down' })
    await cause.getByRole('link', { name: 'Topic single' }).waitFor({ timeout: 60_000 })
    t.equal(await overview.locator('.findings .notice').count(), 1, 'one stopped broker is one finding')
    await overview.close()
    const download = `${from(1).console}/api/topics/single/records/export`
    t.equal((await fetch(download)).status, 422)
    t.match(await (await fetch(`${download}?allowMissing=true`)).text(), /"withoutLeader":\[\d\]/)

    // Without a controller the member could not leave, and would keep trying after the test.
    await member.leave()
    await kill(2)
    for (const each of [page, ofGroup]) {
      await each.locator('.state', { hasText: 'unknown' }).waitFor()
      t.equal(await each.getByText(/Stable|Empty|up to date|keeping up/).count(), 0)
      await isAccessible(t, each, 'groups in an outage')
    }
  })
})
