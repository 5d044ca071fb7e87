// The login form and the Security area in Chromium.
import { test } from 'tap'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { ADMIN, allow, startSecured } from './secured-console.ts'

test(
  'an administrator adds a user with an ACL, and that user sees only the allowed topic',
  LONG_IN_CHROMIUM,
  async t => {
    const { address } = await startSecured(t, ['moldau.topics=orders,salaries'])
    const page = await openPage(t, `${address}/#/security`)
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click()
    const follow = (name: string) => page.getByRole('link', { name, exact: true }).click()
    const fill = (name: string, text: string) => page.getByRole('textbox', { name }).fill(text)
    const logIn = async (name: string, password: string): Promise<void> => {
      await fill('User name', name)
      await page.getByLabel('Password').fill(password)
      await press('Log in')
    }
    await logIn('admin', 'wrong')
    await page.getByText('the user name or the password is wrong').waitFor()
    await logIn('admin', 'admin-password')
    await press('Add a user')
    await fill('Name', 'alice')
    await press('Add')
    const password = String(await page.getByLabel('Generated password').textContent())
    await press('Done')

    await follow('ACLs')
    await press('Allow…')
    await fill('User', 'alice')
    await fill('Name', 'orders')
    await page.getByLabel('Write').check()
    await press('Allow')
    await page.getByText('allow Write').waitFor()
    await follow('Check')
    await fill('User', 'alice')
    await fill('Name', 'orders')
    await press('Check')
    await page.getByText('Allowed', { exact: true }).waitFor()

    await follow('Users')
    await press('Log out')
    await logIn('alice', password)
    await page.getByText('this needs Describe on the cluster').waitFor()
    await follow('Topics')
    await page.getByRole('link', { name: 'orders' }).waitFor()
    t.equal(await page.getByText('salaries').count(), 0)
  }
)

test('a user sees only the buttons that the permissions allow', LONG_IN_CHROMIUM, async t => {
  const { address, ask, addAcls } = await startSecured(t, ['moldau.topics=orders'])
  for (const topic of ['orders', 'prices'])
    await ask(ADMIN, `POST /subjects/${topic}-value/versions`, { schema: '"int"' })
  await ask(ADMIN, 'POST /api/users', { name: 'viewer', password: 'viewer-password' })
  await addAcls(
    allow('viewer', 'DESCRIBE', 'TOPIC', 'prices'),
    ...(['DESCRIBE', 'DESCRIBE_CONFIGS'] as const).map(each => allow('viewer', each, 'CLUSTER')),
    ...(['WRITE', 'DESCRIBE_CONFIGS'] as const).map(each => allow('viewer', each, 'TOPIC', 'orders'))
  )
  const page = await openPage(t, address)
  await page.getByRole('textbox', { name: 'User name' }).fill('viewer')
  await page.getByLabel('Password').fill('viewer-password')
  await page.getByRole('button', { name: 'Log in', exact: true }).click()
  await page.getByRole('heading', { name: 'Overview' }).waitFor()
  const pages: readonly [path: string, text: string, buttons: string[]][] = [
    ['topics', 'orders', []],
    ['topics/orders', 'You need Read on this topic', ['Write a record']],
    ['topics/orders/settings', 'retention.ms', ['Write a record']],
    ['topics/orders/partitions', '1 partition', ['Write a record']],
    ['cluster', 'Broker 1', []],
    ['cluster/brokers/1/settings', 'log.dirs', []],
    ['security/users', 'SCRAM-SHA-512', []],
    ['security/acls', 'allow Write', []],
    ['security/quotas', 'There are no quotas', []]
  ]
  for (const [path, text, buttons] of pages) {
    await page.goto(`${address}/#/${path}`)
    await page.getByRole('main').getByText(text).first().waitFor()
    t.strictSame(await page.locator('main button:not(.sort)').allTextContents(), buttons, path)
  }
  await page.goto(`${address}/#/schemas/orders-value`)
  await page.getByRole('button', { name: 'Register a new version' }).waitFor()
  await page.goto(`${address}/#/schemas/prices-value`)
  await page.getByRole('button', { name: 'Check a schema' }).click()
  await page.getByRole('button', { name: 'Check', exact: true }).click()
  await page.getByText('This schema is already version 1.').waitFor()
  t.equal(await page.getByRole('button', { name: 'Register' }).count(), 0)
})
