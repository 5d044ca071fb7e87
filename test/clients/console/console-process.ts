// A broker process with its console, and Chromium to open the console. Debian's package `chromium` is used, or the
// program that the variable CHROMIUM names.

import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium, type Page } from 'playwright-core'
import type { Test } from 'tap'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { Remote } from '../../../clients/remote/remote.ts'
import { setFlags } from '../../../scripts/program.ts'
import { startMoldau } from '../../harness/processes.ts'

const PROGRAM = process.env.CHROMIUM ?? '/usr/bin/chromium'

/** Pass this as the `skip` option of a test that needs Chromium. */
export const WITHOUT_CHROMIUM = existsSync(PROGRAM) ? false : `${PROGRAM} is not installed`

export interface ConsoleProcess {
  readonly bootstrap: string
  /** http://localhost:PORT */
  readonly address: string
  readonly remote: Remote
  readonly child: ChildProcess
  /** Everything that the broker has printed and logged so far. */
  readonly output: () => string
}

/** Starts a broker on free ports with its data in a temporary directory. When the test ends, the broker is stopped and
 *  the directory is removed. */
export async function startConsole(
  t: Test,
  settings: readonly string[] = [],
  hasConsole = true
): Promise<ConsoleProcess> {
  const started = await startProcess(t, settings, hasConsole)
  const remote = await Remote.connect({ addresses: parseAddresses(started.bootstrap, 'test') })
  t.teardown(() => remote.close())
  return { ...started, remote }
}

/** Like `startConsole`, but connects no client. */
export async function startProcess(
  t: Test,
  settings: readonly string[],
  hasConsole = true
): Promise<Omit<ConsoleProcess, 'remote'>> {
  const directory = mkdtempSync(join(tmpdir(), 'moldau-console-'))
  const all = [
    'listeners=PLAINTEXT://localhost:0',
    `log.dirs=${directory}`,
    'moldau.http.listener=localhost:0',
    ...settings
  ]
  const broker = startMoldau(['start', ...setFlags(all)])
  t.teardown(async () => {
    await broker.kill()
    rmSync(directory, { recursive: true, force: true })
  })
  const [, bootstrap = ''] = await broker.prints(/ready on (\S+?),?\s/)
  const [, address = ''] = await broker.prints(hasConsole ? /console (https?:\S+)/ : /http {4}(http:\S+)\/readyz/)
  return { child: broker.child, bootstrap, address, output: () => broker.output }
}

/** Opens a page in a browser, which is closed when the test ends. A script error on the page fails the test. */
export async function openPage(t: Test, address: string, width = 1280): Promise<Page> {
  const browser = await chromium.launch({ executablePath: PROGRAM, args: ['--no-sandbox'] })
  t.teardown(() => browser.close())
  const page = await browser.newPage({ viewport: { width, height: 900 }, permissions: ['clipboard-write'] })
  page.setDefaultTimeout(15_000)
  page.on('pageerror', error => t.fail(`an error on the page: ${error.stack}`))
  page.on('dialog', dialog => t.fail(`the page has opened a message: ${dialog.message()}`))
  await page.goto(address)
  return page
}
