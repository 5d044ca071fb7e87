// A change of retention names the records that it deletes: in the page, the API and the commands.
import { join } from 'node:path'
import { test } from 'tap'
import { editableDuration, readAmount } from '../../../clients/console/page/text/typed-amount.ts'
import { ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { startOnTerminal } from '../commands/terminal.ts'
import { openPage, WITHOUT_CHROMIUM } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'

const DAY_MS = 86_400_000

test('a typed duration needs a unit, and a stored one is offered with one', t => {
  const read = (text: string) => readAmount(text, 'milliseconds')
  for (const text of ['7d', ' 7 days ', '1 Week', '6d 24h'])
    t.strictSame(read(text), { value: '604800000', text: 'Understood as 7 days' }, text)
  t.strictSame(read('90 minutes'), { value: '5400000', text: 'Understood as 90 minutes' })
  t.strictSame(read('1 millisecond'), { value: '1', text: 'Understood as 1 millisecond' })
  for (const text of ['0', '7', '1.5', '604800000']) shows(t, read(text), { problem: /^Add a unit/ }, text)
  for (const text of ['1 month', '1M', '-7', 'soon']) shows(t, read(text), { problem: /not a duration/ }, text)
  for (const value of ['-1', '0', '7', '86400001', '604800000', '9223372036854775807'])
    shows(t, read(editableDuration(value)), { value }, value)
  t.strictSame(readAmount('7', 'bytes'), { value: '7', text: 'Understood as 7 B' })
  t.end()
})

test('a shorter retention', async t => {
  const broker = await startConsole(t)
  const { address, bootstrap, remote } = broker
  const writer = await RecordWriter.open(remote)
  /** One record for each age, in days. */
  const write = async (topic: string, ages: readonly number[]): Promise<void> => {
    for (const [index, age] of ages.entries()) {
      const value = Buffer.alloc(1000)
      await writer.write({ topic, partition: index % 2, key: value, value, timestamp: Date.now() - age * DAY_MS })
    }
    await writer.flush()
  }
  const fill = async (name: string, settings: Record<string, string> = {}, ages = [5, 4, 3, 0, 0]): Promise<void> => {
    const list = Object.entries(settings).map(([name, value]) => ({ name, value }))
    await createEach(remote, [{ name, partitions: 2, settings: list }])
    await write(name, ages)
  }
  const storedOf = async (topic: string, name = 'retention.ms') =>
    (await settingsOf(remote, [ofTopic(topic)], [name]))[0]?.[0]?.value
  const patch = async (path: string, settings: object, more: object = {}) => {
    const { status, text } = await send(address, {}, `PATCH /api/${path}`, { settings, ...more })
    return { status, ...JSON.parse(text) }
  }
  const lossOf = async (path: string, settings: object) => (await patch(path, settings, { dryRun: true })).loss?.text

  await t.test('is counted for each way in which it comes about', async t => {
    await fill('plain')
    await fill('forever', { 'retention.ms': '-1' }, [20, 10, 0])
    await fill('keyed', { 'cleanup.policy': 'compact' }, [20, 0])
    t.equal(
      await lossOf('topics/plain', { 'retention.ms': '2d' }),
      'this permanently deletes up to 3 of 5 records in topic plain: those older than 2d'
    )
    t.equal(await lossOf('topics/plain', { 'retention.ms': '6d' }), undefined)
    t.equal(await lossOf('topics/plain', { 'retention.bytes': '1MB' }), undefined)
    t.match(await lossOf('topics/plain', { 'retention.bytes': '7' }), /5 of 5 .* beyond 7 B/)
    t.match(await lossOf('topics/plain', { 'cleanup.policy': 'compact' }), /all but the last of each key/)
    t.match(await lossOf('topics/forever', { 'retention.ms': null }), /2 of 3 .* older than 7d/)
    t.match(await lossOf('topics/keyed', { 'cleanup.policy': 'compact,delete' }), /1 of 2 /)
    t.match(await lossOf('brokers/1', { 'log.retention.ms': '2d' }), /3 of 5 records in topic plain:/)
    shows(t, await patch('topics/keyed', { 'retention.ms': '1h' }), { done: true, warnings: [/has no effect/] })
    t.equal(await storedOf('plain'), String(7 * DAY_MS))
  })

  await t.test('is refused by the API beyond the confirmed number', async t => {
    await fill('api')
    shows(t, await patch('topics/api', { 'retention.ms': '2d' }), { status: 409, error: /3 of 5 .*maxDeleted/ })
    shows(t, await patch('topics/api', { 'retention.ms': '2d' }, { maxDeleted: 2 }), { status: 409 })
    t.equal(await storedOf('api'), String(7 * DAY_MS))
    shows(t, await patch('topics/api', { 'retention.ms': '2d' }, { maxDeleted: 3 }), { status: 200, done: true })
    t.equal(await storedOf('api'), String(2 * DAY_MS))
  })

  await t.test('needs a yes on a terminal, and is reported to a script', longOnly, async t => {
    await fill('typed')
    const file = JSON.stringify({ topics: [{ name: 'typed', settings: { 'retention.ms': '2d' } }] })
    const declined = [
      ['topic', 'alter', 'typed', '-s', 'retention.ms=2d'],
      ['config', 'set', 'broker', 'log.retention.ms=2d'],
      ['apply', join(temporaryDirectory({ 'a.json': file }), 'a.json')]
    ]
    for (const words of declined) {
      const { child, ended } = startOnTerminal(words, { MOLDAU_BOOTSTRAP: bootstrap })
      child.stdin.end('\n')
      shows(t, await ended, { code: 1, err: /deletes up to \d of \d+ records .*typed.*\nDelete these records from / })
    }
    t.equal(await storedOf('typed'), String(7 * DAY_MS))
    shows(t, await run(broker, ['config', 'set', 'topic:typed', 'retention.ms=7']), {
      code: 0,
      out: 'changed topic typed: retention.ms=7 (7ms)\n',
      err: /deletes up to 5 of 5 records/
    })
    const created = await run(broker, ['topic', 'create', 'brief', '--compact', '-s', 'retention.ms=7'])
    shows(t, created, { code: 0, err: /after 7 milliseconds.*has no effect/s })
    shows(t, await run(broker, ['config', 'set', 'topic:brief', 'segment.ms=1500']), { out: /\(1500ms\)/ })
    const pause = await run(broker, ['group', 'configure', 'g', '--retry-pause', '5'])
    shows(t, pause, { code: 2, err: /Add a unit: 5s/ })
  })

  await t.test('is confirmed in the page, which refuses a bare number', { skip: WITHOUT_CHROMIUM }, async t => {
    await fill('shown')
    const page = await openPage(t, `${address}/#/topics/shown/settings`)
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click()
    await press('Change retention.ms')
    const field = page.getByRole('textbox', { name: 'retention.ms' })
    t.equal(await field.inputValue(), '7d')
    await field.fill('7')
    await page.getByText('Add a unit: 7d').waitFor()
    t.notOk(await field.evaluate(each => (each as unknown as { checkValidity(): boolean }).checkValidity()))
    await field.fill('2 days')
    await page.getByText('Understood as 2 days').waitFor()
    await press('Save')
    await page.getByText('deletes up to 3 of 5 records').waitFor()
    t.equal(await storedOf('shown'), String(7 * DAY_MS))
    await field.fill('84h')
    await press('Save')
    await page.getByText('deletes up to 2 of 5 records').waitFor()
    await press('Save, and delete the records')
    await page.getByText(String(3.5 * DAY_MS)).waitFor()

    await page.goto(`${address}/#/topics`)
    await press('Create a topic')
    await page.getByLabel('Name', { exact: true }).fill(' sessions ')
    await page.getByLabel('Keep records for').fill('7')
    await press('Create')
    await page.getByLabel('Keep records for').fill('7 days')
    await page.getByLabel('compaction').check()
    await press('Create')
    await page.getByRole('heading', { name: 'sessions' }).waitFor()
    t.equal(await storedOf('sessions'), String(7 * DAY_MS))
    t.equal(await storedOf('sessions', 'cleanup.policy'), 'compact,delete')
  })
})
