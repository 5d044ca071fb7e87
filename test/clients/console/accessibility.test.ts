// The views and dialogs of one broker under axe-core. Those of queues, mirrors, moves and outages are checked in the
// tests that set them up.
import type { Page } from 'playwright-core'
import { type Test, test } from 'tap'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { field, record } from '../../protocol/schema-formats/avro/schemas.ts'
import { hasAccessibleDialog, isAccessible } from './accessibility.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { ADMIN, allow, send, startSecured } from './secured-console.ts'

/** `text` shows that the view has its data. */
type View = readonly [path: string, text: string, ...dialogs: string[]]

const VIEWS: readonly View[] = [
  ['', 'Records per second'],
  ['topics', 'User:ANONYMOUS', 'Create a topic', 'Undelete gone'],
  ['topics/orders', '1 record of 1', 'Write a record', 'Replay', 'Delete', 'Columns', 'Download'],
  ['topics/orders?view=live', 'since you opened'],
  ['topics/orders?view=time&from=2020-01-01T00:00:00Z&columns=value.id&key=YQ%3D%3D', '1 record found'],
  ['topics/orders?view=offset&from=0&search=vaule.id>1', 'No record matches'],
  ['topics/orders/partitions', '1 partition', 'Add partitions'],
  ['topics/orders/groups', 'billing'],
  ['topics/orders/schemas', 'its name'],
  ['topics/orders/settings', 'retention.ms', 'Change retention.ms'],
  ['groups', 'billing'],
  ['groups/billing', 'Rebalances', 'Reset offsets', 'Delete'],
  ['schemas', 'orders-value', 'Register a schema'],
  ['schemas/orders-value', 'Copy schema', 'Change compatibility', 'Register a new version'],
  ['schemas/orders-value?from=1', 'added'],
  ['mirrors', 'no mirror'],
  ['cluster', 'Broker 1', 'Balance'],
  ['cluster/quorum', 'voter'],
  ['cluster/moves', 'No '],
  ['cluster/brokers/1', 'online', 'Drain'],
  ['cluster/brokers/1/clients', 'moldau-console'],
  ['cluster/brokers/1/settings', 'log.dirs'],
  ['security', 'no encryption'],
  ['nowhere', 'no such page']
]

const SECURED_VIEWS: readonly View[] = [
  ['security/users', 'reader', 'New password for reader', 'Delete reader'],
  ['security/acls', 'allow Read', 'Allow…', 'Deny…', 'Remove'],
  ['security/certificates', 'CN=broker'],
  ['security/quotas', 'reader', 'Add a quota'],
  ['cluster/brokers/1/certificates', 'CN=broker'],
  ['security/check', 'Operation']
]

async function visit(t: Test, page: Page, views: readonly View[]): Promise<void> {
  for (const [path, text, ...dialogs] of views) {
    await page.goto(new URL(`#/${path}`, page.url()).href)
    await page.getByRole('main').getByText(text).first().waitFor()
    await isAccessible(t, page, `#/${path}`)
    for (const name of dialogs) await hasAccessibleDialog(t, page, name)
  }
}

test('a broker without security', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t, [
    'group.initial.rebalance.delay.ms=0',
    'offsets.topic.num.partitions=1'
  ])
  const ask = (line: string, body?: object) => send(address, {}, line, body)
  for (const name of ['orders', 'gone']) {
    await ask('POST /api/topics', { name, partitions: 1 })
    const headers = [{ key: 'trace', value: '\0\x01' }]
    await ask(`POST /api/topics/${name}/records`, { key: 'a', value: '{"id":1,"to":{"city":"Brno"}}', headers })
  }
  await ask('DELETE /api/topics/gone')
  for (const type of ['int', 'long']) {
    await ask('POST /subjects/orders-value/versions', { schema: JSON.stringify(record('Order', field('id', type))) })
  }
  const member = await GroupMember.open(remote, 'billing', ['orders'])
  await member.join()
  member.position({ topic: 'orders', partition: 0, offset: 0 })
  await member.commit()
  await member.leave()

  const page = await openPage(t, address)
  await visit(t, page, VIEWS)
  // Only an undelete with notes shows a second dialog.
  await page.route('**/undelete', route => route.fulfill({ json: { notes: ['A note.'] } }))
  await page.goto(`${address}/#/topics`)
  for (const name of ['Undelete gone', 'Undelete']) await page.getByRole('button', { name, exact: true }).click()
  await page.getByText('gone is back').waitFor()
  await isAccessible(t, page, 'the notes of an undelete')
  for (const width of [1280, 375]) {
    await page.setViewportSize({ width, height: 900 })
    await page.goto(`${address}/#/schemas/orders-value`)
    await hasAccessibleDialog(t, page, 'Register a new version', async () => {
      await page.getByRole('textbox', { name: /^Schema/ }).fill(JSON.stringify(record('Order', field('id', 'string'))))
      await page.getByRole('button', { name: 'Check' }).click()
      await page.getByText('Not compatible').waitFor()
    })
    await page.goto(`${address}/#/topics/orders?columns=value.id,value.to.city,header:trace`)
    await page.getByRole('button', { name: /0@0/ }).click()
    await isAccessible(t, page, `an open record at ${width} px`)
    t.equal(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), true)
    await hasAccessibleDialog(t, page, 'Write a copy')
  }
})

test('a broker with security', LONG_IN_CHROMIUM, async t => {
  const { address, ask, addUser, addAcls } = await startSecured(t)
  await addUser('reader')
  await addAcls(allow('reader', 'READ', 'TOPIC', 'orders'))
  await ask(ADMIN, 'PATCH /api/quotas', { entity: { user: 'reader' }, limits: { producer_byte_rate: '5MB' } })
  const page = await openPage(t, `${address}/#/security`)
  await page.getByRole('textbox', { name: 'User name' }).fill('admin')
  await page.getByLabel('Password').fill('admin-password')
  await isAccessible(t, page, 'the login form')
  await page.getByRole('button', { name: 'Log in', exact: true }).click()
  await hasAccessibleDialog(t, page, 'Add a user', async () => {
    await page.keyboard.type('writer\n')
    await page.getByLabel('Generated password').waitFor()
  })
  await visit(t, page, SECURED_VIEWS)

  await page.goto(`${address}/#/security/quotas`)
  await page.getByRole('button', { name: /^Change/ }).click()
  await page.getByRole('dialog').getByRole('textbox').nth(1).fill('1MB')
  const sent = page.waitForRequest(each => each.method() === 'PATCH')
  await page.keyboard.press('Enter')
  t.strictSame((await sent).postDataJSON().limits, { consumer_byte_rate: '1MB' }, 'only the changed limit is sent')
})
