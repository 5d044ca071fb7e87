// Changes of users, ACLs and quotas that would miss their target or lock everybody out, and logins with a token.
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { test } from 'tap'
import { issue } from '../../../clients/operations/secure/authority.ts'
import { identityProvider } from '../../broker/security/login-fixture.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { withSlashes } from '../../systems.ts'
import { run } from '../commands/command-process.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { ADMIN, allow, startSecured } from './secured-console.ts'

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const fill = (page: Page, name: string, text: string) => page.getByRole('textbox', { name }).fill(text)

test('on a secured broker', longOnly, async t => {
  const provider = await identityProvider(t, { nowMs: Date.now })
  const oauth = Object.entries(provider.settings).filter(([name]) => /jwks|expected/.test(name))
  const broker = await startSecured(t, [
    'moldau.topics=orders,salaries',
    'sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER',
    ...oauth.map(([name, value]) => `${name}=${value}`)
  ])
  const { address, ask, addUser, addAcls, trustFile } = broker
  const moldau = ({ auth }: { auth: string }, ...words: string[]) => {
    const [name, password] = auth.split(':')
    const properties = `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=${withSlashes(trustFile)}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${name}" password="${password}";`
    const flags =
      words[0] === 'kafka-script' ? ['--bootstrap-server', broker.bootstrap, '--command-config'] : ['--config']
    return run(broker, [...words, ...flags, join(temporaryDirectory({ login: properties }), 'login')])
  }
  const adminPage = async (t: Parameters<typeof openPage>[0], path: string): Promise<Page> => {
    const page = await openPage(t, `${address}/#/${path}`)
    await fill(page, 'User name', 'admin ')
    await page.getByLabel('Password').fill('admin-password')
    await press(page, 'Log in')
    return page
  }

  await t.test('the page trims the names of an ACL', LONG_IN_CHROMIUM, async t => {
    const reader = await addUser('reader')
    await addAcls(allow('reader', 'READ', 'TOPIC', '*'))
    for (const topic of ['orders', 'salaries']) await ask(ADMIN, `POST /api/topics/${topic}/records`, { value: 'a' })
    const page = await adminPage(t, 'security/acls')
    await press(page, 'Deny…')
    await fill(page, 'User', ' reader ')
    await fill(page, 'Name', 'orders ')
    await page.getByLabel('Read').check()
    await press(page, 'Deny')
    await page.getByText('deny Read', { exact: true }).waitFor()
    shows(t, await ask(reader, 'GET /api/topics/orders/records'), { status: 403 })
    shows(t, await ask(reader, 'GET /api/topics/salaries/records'), { status: 200 })
  })

  await t.test('the API and the commands refuse a name that would match nothing', async t => {
    const acls = [
      allow('a ', 'READ', 'GROUP', 'g'),
      allow('a', 'READ', 'GROUP', 'g\u200b'),
      allow('a', 'READ', 'TOPIC', 'x,y')
    ]
    for (const acl of acls) shows(t, await ask(ADMIN, 'POST /api/acls', { acls: [acl] }), { status: 400 })
    shows(t, await ask(ADMIN, 'POST /api/users', { name: 'a ' }), { status: 400 })
    const quota = { entity: { user: ' a' }, limits: { producer_byte_rate: '1MB' } }
    shows(t, await ask(ADMIN, 'PATCH /api/quotas', quota), { status: 400 })
    const commands = [
      ['acl', 'deny', 'a', '--consumer', '--topic', 'orders '],
      ['user', 'add', 'a '],
      ['quota', 'set', '--user', 'a ', 'producer_byte_rate=1MB']
    ]
    for (const words of commands) shows(t, await moldau(ADMIN, ...words), { code: 2, err: /ends with a space/ })
  })

  await t.test(
    'a quota from the page is stored as it was understood, and can be removed',
    LONG_IN_CHROMIUM,
    async t => {
      const quotas = async () => JSON.parse((await ask(ADMIN, 'GET /api/quotas')).text).quotas
      const page = await adminPage(t, 'security/quotas')
      await press(page, 'Add a quota')
      await page.getByRole('textbox', { name: /^User/ }).fill('shop ')
      await fill(page, 'Bytes written', ' 5 MB')
      await page.getByText('Understood as 5.0 MB/s').waitFor()
      await press(page, 'Save')
      await page.getByRole('button', { name: /^Change/ }).click()
      shows(t, await quotas(), [{ entity: { user: 'shop' }, limits: { producer_byte_rate: 5 * 1024 ** 2 } }])
      await fill(page, 'Bytes written', '')
      await press(page, 'Save')
      await page.getByText('There are no quotas.').waitFor()
      t.strictSame(await quotas(), [])
    }
  )

  await t.test(
    'a token logs in with the permissions of its subject, unless it has expired',
    LONG_IN_CHROMIUM,
    async t => {
      await addAcls(allow('service', 'READ', 'TOPIC', 'orders'))
      const page = await openPage(t, `${address}/#/topics`)
      await press(page, 'Use a token')
      await page.getByLabel('OAuth token').fill(await provider.sign({ sub: 'service', exp: 1 }))
      await press(page, 'Log in')
      await page.getByRole('alert').waitFor()
      await page.getByLabel('OAuth token').fill(`${await provider.sign({ sub: 'service' })} `)
      await press(page, 'Log in')
      await page.getByRole('link', { name: 'orders' }).waitFor()
      t.equal(await page.getByText('salaries').count(), 0)
      await press(page, 'Log out')
      await page.getByRole('heading', { name: 'Log in to moldau' }).waitFor()
    }
  )

  await t.test('the page does not delete the only administrator', LONG_IN_CHROMIUM, async t => {
    const page = await adminPage(t, 'security/users')
    await press(page, 'Delete admin')
    await fill(page, 'Type the name', 'admin')
    await press(page, 'Delete the user')
    await page.getByText('the last known administrator').waitFor()
    shows(t, await ask(ADMIN, 'GET /api/users'), { status: 200 })
  })

  await t.test('an administrator may leave only if another one remains', async t => {
    const refusal = /would lock out User:\w+, the last known administrator/
    shows(t, await moldau(ADMIN, 'user', 'delete', 'admin'), { code: 1, err: refusal })
    const ops = await addUser('ops')
    const grant = allow('ops', 'ALTER', 'CLUSTER')
    await addAcls(grant)
    shows(t, await ask(ADMIN, 'DELETE /api/users/admin'), { status: 200 })
    const refused = { status: 422, text: refusal }
    shows(t, await ask(ops, 'DELETE /api/users/ops'), refused)
    shows(t, await ask(ops, `DELETE /api/acls?${new URLSearchParams(grant)}`), refused)
    const denial = { ...allow('*', 'ALL', 'CLUSTER'), permission: 'DENY' }
    shows(t, await ask(ops, 'POST /api/acls', { acls: [denial] }), refused)
    shows(t, await moldau(ops, 'acl', 'remove', 'ops', '--all'), { code: 1, err: refusal })
    shows(t, await moldau(ops, 'acl', 'deny', 'ops', '--cluster', '--operation', 'alter'), { code: 1, err: refusal })
    const script = (line: string) => moldau(ops, 'kafka-script', ...line.split(' '))
    const lines = [
      'kafka-acls --remove --force --cluster',
      'kafka-acls --add --deny-principal User:* --cluster',
      'kafka-configs --alter --user ops --delete-config SCRAM-SHA-256,SCRAM-SHA-512'
    ]
    for (const line of lines) shows(t, await script(line), { code: 1, err: refusal }, line)
    shows(t, await script('kafka-configs --alter --user ops --delete-config SCRAM-SHA-256'), { code: 0 })
    shows(t, await ask(ops, 'GET /api/users'), { status: 200 })

    const second = await addUser('second', ops)
    await ask(ops, 'POST /api/acls', { acls: [allow('second', 'ALTER', 'CLUSTER')] })
    await Promise.all([ask(ops, 'GET /api/users'), ask(second, 'GET /api/users')])
    const both = await Promise.all([ask(ops, 'DELETE /api/users/ops'), ask(second, 'DELETE /api/users/second')])
    t.strictSame(both.map(each => each.status).sort(), [200, 422], 'of two who leave together, one stays')

    const [name, left] = both[0]?.status === 200 ? (['second', second] as const) : (['ops', ops] as const)
    await addUser('third', left)
    await ask(left, 'POST /api/acls', { acls: [allow('third', 'ALTER', 'CLUSTER')] })
    shows(t, await moldau(left, 'user', 'delete', name), { code: 0, out: `deleted the user ${name}\n` })
  })
})

test('an administrator with a certificate may leave only if another one remains', longOnly, async t => {
  const broker = await startSecured(t, [
    'listener.security.protocol.map=CLIENT:SSL,BROKER:SSL,CONTROLLER:SSL',
    'ssl.client.auth=required',
    'super.users=User:CN=broker'
  ])
  const loginOf = async (subject: string) => {
    const { key, certificate } = await issue(broker.authority, { subject, hosts: [] })
    const properties = `security.protocol=SSL
ssl.truststore.type=PEM
ssl.truststore.location=${withSlashes(broker.trustFile)}
ssl.keystore.type=PEM
ssl.keystore.location=${withSlashes(join(temporaryDirectory({ key: key + certificate }), 'key'))}`
    const file = join(temporaryDirectory({ login: properties }), 'login')
    return (line: string) => run(broker, [...line.split(' '), '--config', file])
  }
  const [superUser, ops] = await Promise.all([loginOf('CN=broker'), loginOf('CN=ops')])
  shows(t, await superUser('acl allow CN=ops --cluster --operation alter'), { code: 0 })
  shows(t, await ops('acl remove CN=ops --all'), { code: 1, err: /would lock out User:CN=ops/ })
  shows(t, await ops('acl allow CN=next --cluster --operation alter'), { code: 0 })
  shows(t, await ops('acl remove CN=ops --all'), { code: 0 })
  shows(t, await superUser('acl remove CN=next --all'), { code: 0 }, 'a super user keeps its access')
})
