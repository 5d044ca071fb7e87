// A broker process with its console, and Chromium to open the console. Debian's package `chromium` is used, or the
// program that the variable CHROMIUM names.
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium, type Page } from 'playwright-core'
import type { Test } from 'tap'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { Remote } from '../../../clients/remote/remote.ts'
import { UNHOOKED } from '../../process/broker-process.ts'

const COMMAND = fileURLToPath(new URL('../../../bin/moldau.cjs', import.meta.url))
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
  const [command, ...unhooked] = UNHOOKED
  const child = spawn(command, [...unhooked, COMMAND, 'start', ...all.flatMap(each => ['--set', each])], {
    env: { PATH: process.env.PATH ?? '' },
    stdio: ['ignore', 'pipe', 'pipe']
  })
  const ended = new Promise(resolve => child.on('close', resolve))
  t.teardown(async () => {
    child.kill('SIGKILL')
    await ended
    rmSync(directory, { recursive: true, force: true })
  })
  return { child, ...(await addressesIn(child, hasConsole ? /console (https?:\S+)/ : /http {4}(http:\S+)\/readyz/)) }
}

function addressesIn(child: ChildProcess, form: RegExp): Promise<Omit<ConsoleProcess, 'remote' | 'child'>> {
  return new Promise((resolve, reject) => {
    let text = ''
    const look = (chunk: Buffer): void => {
      text += chunk
      const bootstrap = /ready on (\S+?),?\s/.exec(text)?.[1]
      const address = form.exec(text)?.[1]
      if (bootstrap !== undefined && address !== undefined) resolve({ bootstrap, address, output: () => text })
    }
    child.stdout?.on('data', look)
    child.stderr?.on('data', look)
    child.on('close', () => reject(new Error(`the broker has ended: ${text}`)))
  })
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
