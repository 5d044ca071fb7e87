// Copies, the history of a key, columns, downloads, the focus and scrolling in Chromium.
import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { test } from 'tap'
import { LONG_IN_CHROMIUM, openPage } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { content, hex, ODD_RECORDS, printed, storedIn, topicWith } from './odd-records.ts'

const press = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true }).click()

async function copy(page: Page, offset: number, change?: () => Promise<void>): Promise<void> {
  await page.getByText(`1@${offset}`, { exact: true }).click()
  await press(page, 'Write a copy')
  await change?.()
  await press(page, 'Write')
  await page.getByText('Written.').waitFor()
  await press(page, 'Close')
}

async function download(page: Page, extent: string): Promise<string[]> {
  await press(page, 'Download')
  await page.getByRole('combobox', { name: /^Records/ }).selectOption(extent)
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'Save the file')])
  await press(page, 'Close')
  return readFileSync(await file.path(), 'utf8')
    .split(/\r?\n/)
    .slice(0, -1)
}

test('odd records on the page', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  await topicWith(remote, 'odd', ODD_RECORDS)
  const page = await openPage(t, `${address}/#/topics/odd`)

  await t.test('binary headers and hidden characters can be seen', async t => {
    await press(page, /1@0/)
    t.match(await page.locator('.headers').textContent(), 'c0 ff ee 00')
    await press(page, /1@5/)
    t.match(await page.getByRole('button', { name: /1@5/ }).textContent(), 'abc\\u202edef')
    t.equal((await page.getByRole('main').textContent())?.includes('\u202E'), false)
  })

  await t.test('a copy keeps all bytes that the user has not changed', async t => {
    for (const offset of ODD_RECORDS.keys()) await copy(page, offset)
    t.strictSame(await storedIn(remote, 'odd', ODD_RECORDS.length), ODD_RECORDS.map(printed))
    await copy(page, 0, async () => {
      await page.getByRole('textbox', { name: /^Value/ }).fill('new')
      await page.getByLabel('source=web').uncheck()
    })
    await copy(page, 1, () => page.getByLabel('No value').uncheck())
    await copy(page, 3, async () => {
      await press(page, 'Replace the value')
      await page.locator('textarea:focus').fill('text')
    })
    const changed = [
      content(hex('00000000000003e9'), 'new', ['trace', hex('c0ffee00')]),
      content('deleted', ''),
      content(null, 'text')
    ]
    t.strictSame(await storedIn(remote, 'odd', 2 * ODD_RECORDS.length), changed.map(printed))
  })

  await t.test('binary, empty and long keys have a history', async t => {
    for (const places of [
      ['1@16', '1@8', '1@0'],
      ['1@10', '1@2'],
      ['1@14', '1@6']
    ]) {
      await page.getByRole('link', { name: `History of the key at ${places.at(-1)}`, exact: true }).click()
      await page.getByText('found, 19 of 19 searched').waitFor()
      t.strictSame(await page.locator('.place').allTextContents(), places)
      await page.getByRole('link', { name: 'Show all keys' }).click()
    }
  })
})

test('a search on the page', LONG_IN_CHROMIUM, async t => {
  const { address, remote } = await startConsole(t)
  const orders = Array.from({ length: 300 }, (_, id) => ({
    ...content(`c-${id % 6}`, JSON.stringify({ id, to: { 'the city': 'Plzeň' } })),
    partition: id % 3
  }))
  await topicWith(remote, 'orders', orders)
  const page = await openPage(t, `${address}/#/topics/orders`)

  await t.test('the search field keeps the focus, and a new view begins at its top', async t => {
    await page.getByLabel('Search in records').fill('value.id>=100')
    await page.keyboard.press('Enter')
    await page.getByText('50 records found').waitFor()
    t.equal(await page.locator('input[type=search]:focus').count(), 1)
    // A low window, so that even a view without its data can be scrolled.
    await page.setViewportSize({ width: 1280, height: 150 })
    await page.evaluate('scrollTo(0, 900); location.hash = "#/"')
    await page.getByRole('heading', { name: 'Brokers' }).waitFor()
    t.equal(await page.evaluate('scrollY'), 0)
    await page.setViewportSize({ width: 1280, height: 900 })
    await page.goBack()
    await page.getByText('50 records found').waitFor()
  })

  await t.test('the listed results or all of them are saved, with the chosen columns', async t => {
    const saved = (await download(page, 'listed')).map(each => JSON.parse(each))
    t.strictSame(
      saved.map(each => `${each.partition}@${each.offset}`).sort(),
      (await page.locator('.place').allTextContents()).sort()
    )
    await press(page, 'Columns')
    for (const name of ['value.id', 'the city']) await page.getByRole('checkbox', { name }).check()
    await press(page, 'Show')
    await page
      .getByRole('button', { name: /value\.id: \d+ .*: Plzeň/ })
      .first()
      .waitFor()
    const [heading, ...lines] = await download(page, 'all')
    t.equal(heading, '\uFEFFtime,partition,offset,key,value.id,"value.to.""the city"""')
    t.equal(lines.length, 200)
    t.match(lines[0], /,0,34,c-0,102,Plzeň$/)
  })

  await t.test('the history of a key reads its partition, and the others on request', async t => {
    await page.getByRole('link', { name: 'History' }).last().click()
    await page.getByText('50 records found, 100 of 100 searched').waitFor()
    t.equal(await page.locator('.results:focus').count(), 1)
    await page.getByRole('link', { name: 'search all partitions' }).click()
    await page.getByText('50 records found, 300 of 300 searched').waitFor()
  })
})
