// The console's page of mirrors in Chromium.

import { test } from 'tap'
import { Value } from 'typebox/value'
import { MirrorList } from '../../../clients/console/contract/mirrors.ts'
import { askAny } from '../../../clients/operations/mirror/requests.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/calls/mirror-description.ts'
import { brokerWith } from '../commands/command-process.ts'
import { isAccessible } from '../console/accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from '../console/chromium.ts'
import { startConsole } from '../console/console-process.ts'
import { send } from '../console/secured-console.ts'
import { has, QUICK, trim, until } from './clusters.ts'

const TOPIC = `orders-${'x'.repeat(200)}`

test('the page shows a stopped partition with its remedy, and its topic is marked', LONG_IN_CHROMIUM, async t => {
  const settings = Object.entries(QUICK).map(each => each.join('='))
  const [{ broker: source, remote: ofSource }, { address, remote }] = await Promise.all([
    brokerWith(t, { [TOPIC]: 1 }),
    startConsole(t, settings)
  ])
  const mirror = { ...DEFAULT_MIRROR_SETTINGS, from: [{ host: '127.0.0.1', port: source.port }], topics: '*' }
  const setPaused = (isPaused: boolean) =>
    askAny(remote, { action: 'update', name: 'old', settings: { isPaused }, properties: null })
  await source.produce(TOPIC, ['a'])
  await askAny(remote, { action: 'create', name: 'old', settings: mirror, properties: {}, validateOnly: false })
  await until(remote, has(1))
  await setPaused(true)
  await until(remote, each => each.topics[0]?.state === 'paused')
  await source.produce(TOPIC, ['b', 'c'])
  await trim(ofSource, TOPIC, 3)
  await setPaused(false)
  await until(remote, each => each.state === 'stopped')

  t.strictSame([...Value.Errors(MirrorList, await (await fetch(`${address}/api/mirrors`)).json())], [])
  const page = await openPage(t, `${address}/#/mirrors`, 375)
  await page.getByText('moldau mirror resume old --accept-losses').waitFor()
  await isAccessible(t, page, 'a stopped mirror')
  t.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true, 'long names fit a phone')
  await page
    .getByRole('row', { name: /stopped$/ })
    .getByRole('link')
    .click()
  await page.getByText('This topic is read-only: mirror old').waitFor()
  t.equal(await page.getByRole('button', { name: 'Write a record' }).count(), 0)
  await page.getByRole('button', { name: /0@0/ }).click()
  await page.getByRole('link', { name: 'Save value' }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Write a copy' }).count(), 0)
  t.equal((await send(address, {}, `POST /api/topics/${TOPIC}/partitions/0/records/0/copy`, {})).status, 422)
  await page.goto(`${address}/#/topics`)
  await page.getByRole('row', { name: /^orders-x+ mirrored/ }).waitFor()

  await askAny(remote, { action: 'promote-topics', name: 'old', ends: [[TOPIC, null]] })
  await page.goto(`${address}/#/mirrors`)
  await page.getByRole('row', { name: /open$/ }).getByRole('link').click()
  await page.getByRole('button', { name: 'Write a record' }).first().waitFor()
})
