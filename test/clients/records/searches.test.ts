// Filters and forms from end to end: in `consume`, `replay`, /api and the console's page.
import { pack } from 'msgpackr'
import { test } from 'tap'
import type { RecordPage } from '../../../clients/console/contract/contract.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from '../commands/command-process.ts'
import { LONG_IN_CHROMIUM, openPage } from '../console/chromium.ts'
import { startConsole } from '../console/console-process.ts'

const ORDER = '{"id":9007199254740993,"total":700}'

async function fill(remote: Remote): Promise<void> {
  await createEach(remote, [
    { name: 'orders', partitions: 1 },
    { name: 'packed', partitions: 1 }
  ])
  const writer = await RecordWriter.open(remote)
  const write = (topic: string, key: Buffer, value: Buffer) => writer.write({ topic, key, value })
  await write('orders', Buffer.from('salt or pepper'), Buffer.from('{"total":12}'))
  await write('orders', Buffer.from('b'), Buffer.from(ORDER))
  await write('packed', Buffer.from('0020000000000001', 'hex'), pack({ id: 9007199254740993n, total: 700 }))
  await write('packed', Buffer.from('12'), pack({ total: 12 }))
  await writer.flush()
}

test(
  'consume and replay explain a search, and refuse a wrong filter before they change anything',
  longOnly,
  async t => {
    const { broker, remote } = await brokerWith(t, {})
    await fill(remote)
    const consume = (...args: string[]) => run(broker, ['consume', '--exit', ...args])
    shows(t, await consume('orders', '--filter', 'value.total>=100'), { code: 0, out: `${ORDER}\n`, err: '' })
    shows(t, await consume('orders', '--filter', 'key="salt or pepper"'), { code: 0, out: '{"total":12}\n', err: '' })
    shows(t, await consume('orders', '--filter', 'value.totl>1'), { code: 0, out: '', err: /did you mean 'total'/ })
    const refused = { code: 2, out: '', err: /^moldau: --filter: 'c' is not a field.*position 10\)\n$/ }
    shows(t, await consume('orders', '--filter', 'key=b or c'), refused)
    shows(t, await consume('orders', '-g', 'billing', '--filter', 'key=b or c'), refused)
    t.equal((await consume('orders', '-g', 'billing')).out.split('\n').length, 3, 'the group has not moved')
    const replay = ['replay', 'orders', '--from', 'start', '--into', 'copy', '--create', '--filter']
    shows(t, await run(broker, [...replay, 'key=b or c']), refused)
    t.notOk((await topicsOf(remote, null)).some(each => each.name === 'copy'))
    shows(t, await run(broker, [...replay, 'partition=0 and offset>0 or value.x=1']), {
      code: 0,
      err: /^1 record copied\n.*has the field value\.x/m
    })
    const inForms = ['packed', '--key-as', 'int64', '--value-as', 'msgpack', '--format', '%k %v']
    shows(t, await consume(...inForms), {
      out: `9007199254740993 ${ORDER}\n(not int64: 2 bytes instead of 8; hex 3132) {"total":12}\n`,
      err: /the key at 0@1 is not int64/
    })
    shows(t, await consume(...inForms, '--filter', 'key>9007199254740992 and value.total=700'), {
      out: `9007199254740993 ${ORDER}\n`
    })
  }
)

test(
  '/api returns the position of a mistake, the notes of a search, and keys and values in their forms',
  longOnly,
  async t => {
    const { address, remote } = await startConsole(t)
    await fill(remote)
    const ask = async (path: string, query: Record<string, string>) => {
      const response = await fetch(`${address}/api/topics/${path}?${new URLSearchParams(query)}`)
      return { status: response.status, ...((await response.json()) as RecordPage) }
    }
    for (const path of ['orders/records', 'orders/records/live']) {
      shows(t, await ask(path, { filter: 'value.total>=1 and' }), {
        status: 400,
        filter: 'value.total>=1 and',
        position: 19
      })
      shows(t, await ask(path, { filter: 'value.totl>1' }), {
        records: [],
        notes: [{ kind: 'missing', field: 'value.totl' }]
      })
      shows(t, await ask(path, { filter: 'value.total>=100' }), { records: [{ offset: 1 }], notes: [] })
    }
    shows(t, await ask('packed/records', { keyAs: 'int64', valueAs: 'msgpack', filter: 'value.total<100' }), {
      records: [{ key: { text: '12', misfit: /not int64/ }, value: { decoded: { text: '{"total":12}' } } }]
    })
    shows(t, await ask('packed/partitions/0/records/0', { valueAs: 'msgpack' }), {
      value: { decoded: { text: ORDER } }
    })
    shows(t, await ask('packed/records', { keyAs: 'long' }), { status: 400 })
  }
)

test('the page marks the mistake in a search, names a missing field, and shows forms', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await fill(remote)
  const page = await openPage(t, `${address}/#/topics/orders`)
  const search = async (text: string): Promise<void> => {
    await page.getByLabel('Search in records').fill(text)
    await page.getByRole('button', { name: 'Search', exact: true }).click()
  }
  await search('key=b or vaule.total>1')
  await page.getByText('did you mean value.total?').waitFor()
  t.equal(await page.locator('mark').textContent(), 'vaule.total>1')
  await search('total>100')
  await page.getByText('This is taken as a text').waitFor()
  await search('value.totl>100')
  await page.getByText("did you mean 'total'?").waitFor()
  await page.goto(`${address}/#/topics/packed?keyAs=int64`)
  await page.getByText('not int64: 2 bytes instead of 8').waitFor()
  await page.getByRole('combobox', { name: 'Value as' }).selectOption('msgpack')
  await page.getByText(ORDER).click()
  t.equal(await page.locator('.json .number').first().textContent(), '9007199254740993')
})
