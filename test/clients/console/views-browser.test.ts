// In Chromium: lists of records are current and complete, and say only what is true.
import { EventEmitter, once } from 'node:events'
import type { Page } from 'playwright-core'
import { type Test, test } from 'tap'
import { RegistryClient } from '../../../clients/operations/schemas/client.ts'
import { registryOf } from '../../../clients/operations/schemas/through-broker.ts'
import { addPartitions, createEach, deleteEach } from '../../../clients/operations/topics.ts'
import { eventually } from '../../harness/waiting.ts'
import { trim } from '../mirror/clusters.ts'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole, startProcess } from './console-process.ts'
import { content, printed, storedIn } from './odd-records.ts'
import { numbers, write } from './record-views.ts'
import { send } from './secured-console.ts'

const START_MS = Math.floor(Date.now() / 3_600_000 - 24) * 3_600_000
const timeAt = (seconds: number): string => new Date(START_MS + seconds * 1000).toISOString()
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const values = (page: Page) => page.locator('.records .value').allTextContents()

async function sees(t: Test, page: Pick<Page, 'getByText'>, text: string | RegExp): Promise<void> {
  await t.resolves(page.getByText(text).first().waitFor(), String(text))
}

async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel('Search in records').fill(text)
  await press(page, 'Search')
}

test('lists of records', LONG_IN_CHROMIUM, async t => {
  const broker = await startConsole(t, ['moldau.schema.registry=on'])
  const { address, remote } = broker
  const open = (t: Test, view: string) => openPage(t, `${address}/#/topics/${view}`)
  const create = (name: string, partitions = 1) => createEach(remote, [{ name, partitions }])
  await create('timed', 2)
  await write(remote, 'timed', numbers(0, 5000), index => ({
    partition: 0,
    key: Buffer.from(`k${index % 100}`),
    timestamp: START_MS + index * 2000
  }))

  await t.test('the list follows a write, and Search repeats the same search', async t => {
    await create('fresh')
    const page = await open(t, 'fresh')
    await sees(t, page, 'The topic has no records yet.')
    await press(page, 'Write a record')
    await page.getByLabel('Value', { exact: true }).fill('mine')
    await press(page, 'Write')
    await sees(t, page, 'Written.')
    await press(page, 'Close')
    await sees(t, page, '1 record of 1')
    await write(remote, 'fresh', ['theirs'])
    await press(page, 'Search')
    await sees(t, page, '2 records of 2')
    t.strictSame(await values(page), ['theirs', 'mine'])
  })

  await t.test('Back from Live leads to a list with what was written there', async t => {
    await create('left')
    const page = await open(t, 'left')
    await sees(t, page, 'The topic has no records yet.')
    await page.getByLabel('Which records').selectOption('live')
    await sees(t, page, 'Waiting for new records')
    await press(page, 'Write a record')
    await press(page, 'Write')
    await sees(t, page, 'Written.')
    await press(page, 'Close')
    await page.goBack()
    await sees(t, page, '1 record of 1')
  })

  await t.test('a range of time has seconds, and can be typed', async t => {
    const page = await open(t, `timed?view=time&from=${timeAt(10)}&until=${timeAt(20)}`)
    await sees(t, page, /^5 records of 5$/)
    const until = page.getByLabel('To, in your time zone')
    const shown = await until.inputValue()
    t.match(shown, /T\d\d:\d\d:20$/)
    await until.focus()
    await page.keyboard.type(shown.slice(5, 7) + shown.slice(8, 10) + shown.slice(0, 4))
    t.equal(await until.inputValue(), shown)
    await until.fill(shown.replace(/20$/, '30'))
    await press(page, 'Search')
    await sees(t, page, /^10 records of 10$/)
  })

  await t.test('the permissions for many long names are loaded', async t => {
    const names = numbers(0, 10).map(each => each.padEnd(240, 'x'))
    for (const name of names) await create(name)
    await deleteEach(remote, names)
    const page = await open(t, 'fresh')
    const answer = page.waitForResponse(
      each => each.url().includes('/api/rights') && (each.request().postData() ?? each.url()).includes('xxx')
    )
    await page.goto(`${address}/#/topics`)
    t.equal((await answer).status(), 200)
  })

  await t.test('records page in both directions from an offset and from a time', async t => {
    for (const view of ['view=offset&from=70', `view=time&from=${timeAt(140)}`]) {
      const page = await open(t, `timed?${view}`)
      await sees(t, page, '50 records of at most')
      await press(page, 'Show older')
      await sees(t, page, '100 records of at most')
      await press(page, 'Show more')
      await sees(t, page, '150 records of at most')
      await press(page, 'Show older')
      await sees(t, page, 'No older records')
      t.strictSame(await values(page), numbers(0, 170))
    }
  })

  await t.test('the total of a range of time counts its records', async t => {
    const page = await open(t, `timed?view=time&from=${timeAt(600)}&until=${timeAt(660)}`)
    await sees(t, page, /^30 records of 30$/)
    const range = { topic: 'timed', into: 'timed', from: timeAt(600), to: timeAt(660), exact: true, dryRun: true }
    t.equal(JSON.parse((await send(address, {}, 'POST /api/replays', range)).text).records, 30, 'and so does a preview')
  })

  await t.test('the list follows a replay into its own topic', async t => {
    await create('twice')
    await write(remote, 'twice', ['a'])
    const page = await open(t, 'twice')
    await sees(t, page, '1 record of 1')
    await press(page, 'Replay')
    await page.getByLabel('Into topic').fill('twice')
    await press(page, 'Preview')
    await press(page, 'Copy the records')
    await sees(t, page, '1 record copied')
    await press(page, 'Close')
    await sees(t, page, '2 records of 2')
  })

  await t.test('an empty list gives the true reason', async t => {
    const page = await open(t, 'timed?partition=1')
    await sees(t, page, 'Partition 1 has no records yet.')
    await page.goto(`${address}/#/topics/timed?view=time&from=${timeAt(-120)}&until=${timeAt(-60)}`)
    await sees(t, page, /There are no records from [-\d :]+ to [-\d :]+\./)
    await page.goto(`${address}/#/topics/timed?partition=0&key=${encodeURIComponent(btoa('k1'))}&search=key%3Dk2`)
    await sees(t, page, 'The search looked in the records of this key in partition 0.')
    await page.getByRole('link', { name: 'Search all records' }).click()
    await sees(t, page, '50 records found')
    await trim(remote, 'fresh', 2)
    await page.goto(`${address}/#/topics/fresh`)
    await sees(t, page, 'The records that were written have been deleted.')
    t.equal(await page.getByText('no records yet').count(), 0)
  })

  await t.test('a filter takes a time in the zone of the list', async t => {
    const page = await open(t, 'fresh')
    const session = await page.context().newCDPSession(page)
    await session.send('Emulation.setTimezoneOverride', { timezoneId: 'Pacific/Chatham' })
    await page.goto(`${address}/#/topics/timed`)
    await search(page, `timestamp=${await page.locator('.records .when').nth(3).textContent()}`)
    await sees(t, page, '1 record found')
    t.strictSame(await values(page), ['4996'])
  })

  await t.test('Back from the history of a key returns to the loaded pages, and a link searches', async t => {
    const page = await open(t, 'timed')
    await press(page, 'Show more')
    await sees(t, page, '100 records of')
    const link = page.getByRole('link', { name: 'History' }).last()
    await link.scrollIntoViewIfNeeded()
    const scrolled = await page.evaluate('scrollY')
    await link.click()
    await sees(t, page, '50 records found')
    await page.goBack()
    await sees(t, page, '100 records of')
    t.equal(await page.evaluate('scrollY'), scrolled)
    await page.goForward()
    await page.getByRole('link', { name: 'Show all keys' }).click()
    await sees(t, page, '50 records of')
  })

  await t.test('the next page is found among 1,400 partitions', async t => {
    await create('wide', 1400)
    await write(remote, 'wide', numbers(0, 1400), partition => ({ partition, timestamp: START_MS + partition }))
    const page = await open(t, 'wide')
    await press(page, 'Show more')
    await sees(t, page, '100 records of')
    t.strictSame(await values(page), numbers(1300, 1400).reverse())
    await page.getByLabel('Which records').selectOption('live')
    await sees(t, page, '0 since you opened')
    await page.locator('.records').waitFor()
    await write(remote, 'wide', ['one more'], () => ({ partition: 1399 }))
    await sees(t, page, /, 1 since you opened this view$/)
    await deleteEach(remote, ['wide'])
  })

  await t.test('the JSON tree keeps digits and the order of fields', async t => {
    await write(remote, 'fresh', ['{"b":12.50,"10":1e3,"2":[]}'])
    const page = await open(t, 'fresh')
    await page.getByText('0@2').click()
    t.equal(await page.locator('.json').textContent(), '{b: 12.5010: 1e32: []}')
  })

  await t.test('only a request that is repeated says so', async t => {
    const page = await open(t, 'fresh')
    await sees(t, page, '1 record of 1')
    await page.route(/\/records/, route => route.abort())
    await press(page, 'Write a record')
    await press(page, 'Write')
    await sees(t, page, 'It may have got the request: check, then try again.')
    await press(page, 'Close')
    await sees(t, page, 'The broker does not respond. Try again.')
    t.equal(await page.getByText('by itself').count(), 0)
    await page.unrouteAll()
    await press(page, 'Try again')
    await sees(t, page, '1 record of 1')
  })

  await t.test('a write waits for the schemas of its topic', async t => {
    await create('typed')
    await new RegistryClient(registryOf(remote)).register('typed-value', {
      schemaType: 'AVRO',
      schema: '"int"',
      references: []
    })
    const page = await open(t, 'typed')
    const button = page.getByRole('button', { name: 'Write', exact: true })
    const lookup = new EventEmitter()
    const answered = once(lookup, 'answer')
    await page.route('**/subjects', route =>
      answered.then(() => route.fulfill({ status: 503, json: { error: 'no registry now' } }))
    )
    await press(page, 'Write a record')
    await page.getByLabel('Value', { exact: true }).fill('1')
    t.equal(await button.isDisabled(), true, 'while they load')
    lookup.emit('answer')
    await sees(t, page, 'no registry now')
    t.equal(await button.isDisabled(), true, 'after a failure')
    await page.getByRole('button', { name: 'take the value as text' }).click()
    await button.click()
    await sees(t, page, 'Written.')
    await press(page, 'Close')
    await page.unrouteAll()
    await press(page, 'Write a record')
    await page.getByLabel('Value', { exact: true }).fill('1')
    await button.click()
    await sees(t, page, 'Written.')
    const encoded = Buffer.from([0, 0, 0, 0, 1, 2])
    t.strictSame(await storedIn(remote, 'typed', 0, 0), [content(null, '1'), content(null, encoded)].map(printed))
  })

  await t.test('a header has a name and a value, or is refused', async t => {
    await create('headed')
    const page = await open(t, 'headed')
    await press(page, 'Write a record')
    await page.getByLabel('Headers').fill('source')
    await sees(t, page, "'source' is not a header; write name=value")
    t.equal(await page.getByRole('button', { name: 'Write', exact: true }).isDisabled(), true)
    await page.getByLabel('Headers').fill('source: web\n a:b = c: d \nlink: /?x=1')
    await sees(t, page, '-H source=web')
    await press(page, 'Write')
    await sees(t, page, 'Written.')
    const expected = content(null, '', ['source', 'web'], ['a:b', 'c: d'], ['link', '/?x=1'])
    t.strictSame(await storedIn(remote, 'headed', 0, 0), [printed(expected)])
  })

  await t.test('Live shows a busy partition among idle ones, and a match before many other records', async t => {
    await create('busy', 3)
    const pages = [await open(t, 'busy?view=live'), await open(t, 'busy?view=live&search=needle')] as const
    for (const page of pages) await sees(t, page, 'Waiting for new records')
    await write(remote, 'busy', numbers(0, 100))
    await sees(t, pages[0], /, 100 since you opened this view$/)
    await press(pages[1], 'Pause')
    await write(remote, 'busy', ['needle', ...numbers(0, 7000)])
    await press(pages[1], 'Continue')
    await sees(t, pages[1], /, 1 since you opened this view$/)
    t.strictSame(await values(pages[1]), ['needle'])
  })

  await t.test(
    'Live calls a count of offsets a maximum, keeps the notice of a loss, and promises no retry in a pause',
    async t => {
      await create('marked')
      const page = await open(t, 'marked?view=live')
      await sees(t, page, 'Waiting for new records')
      await press(page, 'Pause')
      await write(remote, 'marked', numbers(0, 250))
      await press(page, 'Continue')
      await sees(t, page, /, at most 250 since you opened this view, at most 50 not shown$/)
      await page.route(
        /\/live/,
        async route => {
          const json: object = await (await route.fetch()).json()
          await route.fulfill({ json: { ...json, truncated: [{ partition: 0, offset: 52 }] } })
        },
        { times: 1 }
      )
      const loss = 'The records of partition 0 from offset 52 on were lost.'
      await sees(t, page, loss)
      await write(remote, 'marked', ['after'])
      await sees(t, page, 'at most 251 since')
      t.strictSame([await values(page), await page.getByText(loss).count()], [['after', '51', '50'], 1])
      await page.route(/\/live/, route => route.abort())
      await sees(t, page, 'The page tries again by itself.')
      await press(page, 'Pause')
      await sees(t, page, 'Paused')
      t.equal(await page.getByText('by itself').count(), 0)
    }
  )

  await t.test('Live forgets the records of a deleted topic', async t => {
    const page = await open(t, 'busy?view=live')
    await sees(t, page, '6999')
    await press(page, 'Pause')
    await deleteEach(remote, ['busy'])
    await create('busy', 3)
    await sees(t, await open(t, 'busy?view=live'), 'Waiting for new records')
    await write(remote, 'busy', ['again'])
    await press(page, 'Continue')
    await sees(t, page, 'The topic was deleted and created again.')
    t.strictSame(await values(page), ['again'])
  })

  await t.test('Live shows each record once after a pause, an added partition and a restart', async t => {
    await create('steady')
    const page = await open(t, 'steady?view=live')
    const other = await open(t, 'steady?view=live')
    for (const each of [page, other]) await sees(t, each, 'Waiting for new records')
    await press(page, 'Pause')
    for (const value of numbers(0, 3)) {
      await write(remote, 'steady', [value])
      await eventually(
        () => values(other),
        each => each.includes(value)
      )
    }
    await addPartitions(remote, 'steady', 2)
    await write(remote, 'steady', numbers(3, 62), () => ({ partition: 1 }))
    await press(page, 'Continue')
    await sees(t, page, /, 62 since you opened this view$/)
    broker.child.kill('SIGKILL')
    await once(broker.child, 'exit')
    await sees(t, page.locator('.results'), 'The page tries again by itself.')
    const again = await startProcess(t, [
      `log.dirs=${broker.directory}`,
      `moldau.http.listener=${new URL(address).host}`
    ])
    const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"value":"62"}' }
    t.equal((await fetch(`${again.address}/api/topics/steady/records`, post)).status, 200)
    await sees(t, page, /, 63 since you opened this view$/)
    t.strictSame(await values(page), numbers(0, 63).reverse())
  })
})
