// Internal and deleted topics, internal groups, and the search fields of the lists, on one broker.
import { test } from 'tap'
import { short } from '../../../clients/console/page/text/format.ts'
import { storeOffsets } from '../../../clients/operations/requests/group-offsets.ts'
import { setShareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach, deleteEach } from '../../../clients/operations/topics.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'

test('a whole number has no decimal place', t => {
  t.strictSame([7, 7.25, 0.04].map(short), ['7', '7.3', '0.0'])
  t.end()
})

test('topics and groups', longOnly, async t => {
  const broker = await startConsole(t, ['moldau.schema.registry=on', 'moldau.schema.registry.topic=shapes'])
  const { address, bootstrap, remote } = broker
  const ask = async (line: string, body?: object) => {
    const { status, text } = await send(address, {}, line, body)
    return { status, ...JSON.parse(text) }
  }
  const moldau = (line: string) => run(broker, line.split(' '))
  await createEach(remote, [{ name: 'orders' }, { name: 'gone' }])
  await ask('POST /subjects/orders-value/versions', { schema: '"int"' })
  const writer = await RecordWriter.open(remote)
  await writer.write({ topic: 'orders', key: null, value: null, timestamp: Date.now() - 3_600_000 })
  await writer.flush()
  for (const group of ['cashier', 'cashier.redrive'])
    await setShareOffsets(remote, group, [{ topic: 'orders', partition: 0, offset: 0 }])

  await t.test('the page marks the internal ones, and does not offer to delete them', LONG_IN_CHROMIUM, async t => {
    const page = await openPage(t, `${address}/#/groups`)
    await page.getByRole('cell', { name: 'cashier.redrive internal' }).waitFor()
    for (const path of ['groups/cashier.redrive', 'topics/shapes', 'topics/__share_group_state']) {
      await page.goto(`${address}/#/${path}`)
      await page.getByRole('heading', { name: path.split('/')[1]! }).waitFor()
      await page.getByText(/^This \w+ is internal/).waitFor()
      await page.getByRole('button', { name: /^(Replay|Reset offsets)$/ }).waitFor()
      t.equal(await page.getByRole('button', { name: 'Delete', exact: true }).count(), 0, path)
    }
  })

  await t.test('a number of records that is counted from offsets is named as a limit', LONG_IN_CHROMIUM, async t => {
    const page = await openPage(t, `${address}/#/topics`)
    const column = page.getByRole('columnheader', { name: 'Records, at most' })
    await column.waitFor()
    await page.goto(`${address}/#/topics/orders/partitions`)
    t.equal(await page.locator('dt:text-is("Records, at most") + dd').textContent(), '1')
    await column.waitFor()
  })

  await t.test('a long list of partitions counts those that it does not show yet', LONG_IN_CHROMIUM, async t => {
    await createEach(remote, [{ name: 'wide', partitions: 203 }])
    const offsets = Array.from({ length: 203 }, (_, partition) => ({
      topic: 'wide',
      partition,
      offset: 0n,
      metadata: ''
    }))
    await storeOffsets(remote, 'readers', offsets)
    for (const path of ['topics/wide/partitions', 'groups/readers']) {
      const page = await openPage(t, `${address}/#/${path}`)
      await page.getByRole('button', { name: 'Show more of 3 further rows' }).click()
      await page.getByRole('region', { name: 'Partitions' }).locator('tbody tr').nth(202).waitFor()
      t.equal(await page.getByRole('button', { name: 'Show more' }).count(), 0, path)
    }
  })

  await t.test('a reset takes a list of partitions, also with spaces', LONG_IN_CHROMIUM, async t => {
    const page = await openPage(t, `${address}/#/groups/readers`)
    await page.getByRole('button', { name: 'Reset offsets' }).click()
    await page.getByLabel('Continue at').selectOption('start')
    await page.getByLabel('Only topics').fill(' wide: 0, 2,7, orders:0 ')
    await page.getByRole('button', { name: 'Preview' }).click()
    await page.getByText('Nothing has changed yet').waitFor()
    const partitions = await page.locator('dialog td[data-label=Partition]').allTextContents()
    t.strictSame(partitions.sort(), ['0', '0', '2', '7'])
  })

  await t.test('a refused number of attempts is named as in its field', LONG_IN_CHROMIUM, async t => {
    const page = await openPage(t, `${address}/#/groups/cashier`)
    await page.getByRole('button', { name: 'Retries' }).click()
    await page.getByLabel(/^Attempts/).fill('0')
    await page.getByRole('button', { name: 'Save' }).click()
    t.match(await page.locator('dialog').getByRole('alert').textContent(), /Attempts 0: too small/)
  })

  await t.test('a search field keeps its caret, and adds nothing to the history', LONG_IN_CHROMIUM, async t => {
    const page = await openPage(t, address)
    for (const [list, name] of Object.entries({ topics: 'orders', schemas: 'orders-value', groups: 'cashier' })) {
      await page.goto(`${address}/#/${list}`)
      const field = page.getByRole('searchbox', { name: new RegExp(list.replace('schemas', 'subjects')) })
      await field.pressSequentially(`${name.slice(3)} `)
      await field.press('Home')
      await page.keyboard.type(name.slice(0, 3))
      t.equal(await field.inputValue(), `${name} `)
      await page.reload()
      await page.getByRole('link', { name, exact: true }).first().waitFor()
      await page.goBack()
      await page.getByRole('heading', { name: 'Overview' }).waitFor()
    }
  })

  await t.test('a deleted topic offers only its recovery, with the address at once', LONG_IN_CHROMIUM, async t => {
    await deleteEach(remote, ['gone'])
    const page = await openPage(t, 'about:blank')
    await page.route('**/api/overview', () => {})
    await page.goto(`${address}/#/topics/gone`)
    await page.getByRole('button', { name: 'Undelete gone' }).click()
    t.match(await page.getByRole('dialog').locator('code').textContent(), `-b ${bootstrap}`)
    t.equal(await page.getByRole('button', { name: /^(Write a record|Delete)$/ }).count(), 0)
    await page.getByRole('button', { name: 'Undelete', exact: true }).click()
    await page.getByRole('button', { name: /^(Write a record|Show the topic)$/ }).waitFor()
  })

  await t.test('a command in an advice has no quotes around it', LONG_IN_CHROMIUM, async t => {
    const advices = ["run 'moldau a'", "run 'moldau b 'x y' --z', or 'moldau c'; then wait", 'try: moldau d']
    const findings = advices.map(advice => ({ level: 'warning', text: 'something', advice }))
    const json = { ...(await ask('GET /api/overview')), findings }
    const page = await openPage(t, 'about:blank')
    await page.route('**/api/overview', route => route.fulfill({ json }))
    await page.goto(address)
    await page.getByText('moldau d').waitFor()
    t.strictSame(await page.locator('.notice code').allTextContents(), [
      'moldau a',
      "moldau b 'x y' --z",
      'moldau c',
      'moldau d'
    ])
    t.strictSame(await page.locator('.notice > span').allTextContents(), [
      'Run moldau a',
      "Run moldau b 'x y' --z, or moldau c. Then wait.",
      'Try: moldau d'
    ])
  })

  await t.test('no other change loses the state in an internal one unnoticed', async t => {
    const expiring = { settings: { 'cleanup.policy': 'compact,delete' } }
    shows(t, await ask('PATCH /api/topics/shapes', expiring), { status: 409, error: /all schemas would be lost/ })
    shows(t, await moldau('topic trim shapes --before end'), { code: 1, err: /is internal/ })
    const grown = await ask('PATCH /api/topics/__share_group_state', { partitions: 60 })
    shows(t, grown, { status: 400, error: /is internal/ })
    const seek = await ask('POST /api/groups/cashier.redrive/seek', { to: 'start', dryRun: true })
    t.match(JSON.stringify(seek), /is internal: .* even if they were redriven/)
  })

  await t.test('the API and the commands delete an internal one only on request', async t => {
    shows(t, (await ask('GET /api/overview')).behind, [{ group: 'cashier' }])
    t.match((await moldau('topic list')).out, /INTERNAL\n.*^shapes .* yes$/ms)
    t.match((await moldau('group list')).out, /^cashier\.redrive +Empty +internal/m)
    for (const path of ['topics/shapes', 'topics/__share_group_state', 'groups/cashier.redrive'])
      shows(t, await ask(`DELETE /api/${path}`), { status: 409, error: /is internal: .*\?internal=true/ }, path)
    const lines = [
      'topic delete orders shapes -y',
      'group delete cashier.redrive',
      'group delete-offsets cashier.redrive orders'
    ]
    for (const line of lines) shows(t, await moldau(line), { code: 1, out: '', err: /is internal: .*--internal/ }, line)
    shows(t, await moldau('topic delete shapes --internal'), { code: 0, out: 'deleted shapes\n' })
    shows(t, await ask('DELETE /api/groups/cashier.redrive?internal=true'), { status: 200 })
  })
})
