// Opens pages in Chromium. Debian's package `chromium` is used, or the program that the variable CHROMIUM names.
// Runs alone: the browser is closed when the last test of the process has ended.
import { existsSync } from 'node:fs'
import { type Browser, chromium, type Page } from 'playwright-core'
import tap, { type Test } from 'tap'
import { longOnly } from '../../form.ts'
import { missingTool } from '../../missing-tools.ts'

const PROGRAM = process.env.CHROMIUM ?? '/usr/bin/chromium'
/** Without a graphics card, Chromium would spend processor time on emulating one. */
const FLAGS = ['--no-sandbox', '--disable-gpu', '--disable-software-rasterizer']

/** Pass this as the `skip` option of a test that needs Chromium. */
export const WITHOUT_CHROMIUM = existsSync(PROGRAM) ? false : missingTool('chromium', PROGRAM)

/** The tests of a file share one browser, because its start is expensive. */
let launched: Promise<Browser> | undefined
tap.teardown(async () => await (await launched)?.close())

/** Opens a page with its own cookies, which is closed when the test ends. A script error on the page fails the test. */
export async function openPage(t: Test, address: string, width = 1280): Promise<Page> {
  launched ??= chromium.launch({ executablePath: PROGRAM, args: FLAGS })
  const page = await (await launched).newPage({
    viewport: { width, height: 900 },
    permissions: ['clipboard-write'],
    reducedMotion: 'reduce'
  })
  t.teardown(() => page.close())
  page.setDefaultTimeout(15_000)
  page.on('pageerror', error => t.fail(`an error on the page: ${error.stack}`))
  page.on('dialog', dialog => t.fail(`the page has opened a message: ${dialog.message()}`))
  await page.goto(address)
  return page
}

/** The options of a test of a page that only the long form opens. */
export const LONG_IN_CHROMIUM: { skip: string | false } = { skip: WITHOUT_CHROMIUM || longOnly.skip }
