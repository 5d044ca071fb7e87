// A broker process with its console.

import type { ChildProcess } from 'node:child_process'
import type { Test } from 'tap'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { setFlags } from '../../../scripts/program.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'

export interface ConsoleProcess {
  readonly bootstrap: string
  /** http://localhost:PORT */
  readonly address: string
  readonly directory: string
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
  const directory = temporaryDirectory()
  const all = [
    'listeners=PLAINTEXT://localhost:0',
    `log.dirs=${directory}`,
    'moldau.http.listener=localhost:0',
    ...settings
  ]
  const broker = startMoldau(['start', ...setFlags(all)])
  t.teardown(async () => {
    await broker.kill()
  })
  const [, bootstrap = ''] = await broker.prints(/ready on (\S+?),?\s/)
  const [, address = ''] = await broker.prints(hasConsole ? /console (https?:\S+)/ : /http {4}(http:\S+)\/readyz/)
  return { child: broker.child, bootstrap, address, directory, output: () => broker.output }
}
