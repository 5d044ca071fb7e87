// Runs one test file in a process of its own, and ends the processes that the file leaves behind.

import { spawn, spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { isWindows } from '../systems.ts'
import type { Ended } from './outcome.ts'

export interface FileOptions {
  readonly isLong: boolean
  /** The seed of fast-check. */
  readonly seed: number
  readonly timeoutSeconds: number
}

const PRELOAD = new URL('./preload.js', import.meta.url).href
const FIXED_SEED = new URL('./fixed-seed.js', import.meta.url).href
/** A large young generation saves a fifth of the processor time of tests that allocate much, and a late first full
 *  collection another 5 %. The collector's helper threads only cost time, because other files keep all cores busy. */
const COLLECTOR_FLAGS = ['--min-semi-space-size=16', '--initial-old-space-size=256', '--single-threaded-gc']
/** tap's own timeout comes first, because it names the test that hangs. It cannot end a loop that never yields. */
const TAP_SHARE_OF_TIMEOUT = 0.95

const running = new Set<number>()

/** The output goes to a file, because a pipe stays open while a process that the test has started is alive. */
export async function runFile(file: string, outputFile: string, options: FileOptions): Promise<Ended> {
  const { isLong, seed, timeoutSeconds } = options
  const imports = /['"]fast-check['"]/.test(readFileSync(file, 'utf8')) ? [PRELOAD, FIXED_SEED] : [PRELOAD]
  const output = openSync(outputFile, 'a')
  const child = spawn(process.execPath, [...COLLECTOR_FLAGS, ...imports.flatMap(url => ['--import', url]), file], {
    stdio: ['ignore', output, output],
    detached: !isWindows, // Makes a process group.
    env: {
      ...process.env,
      // Every Node.js process parses these certificates at its start, and the tests trust only their own authorities.
      NODE_EXTRA_CA_CERTS: undefined,
      // A command in a test must never go to a cluster in the developer's own profiles.
      MOLDAU_PROFILE: undefined,
      MOLDAU_PROFILES_DIR: devNull,
      TAP_TIMEOUT: String(timeoutSeconds * TAP_SHARE_OF_TIMEOUT),
      TEST_LONG: isLong ? '1' : '0',
      TEST_SEED: String(seed)
    }
  })
  closeSync(output)
  const { pid } = child
  if (pid !== undefined) running.add(pid)
  let isLate = false
  const timer = setTimeout(() => {
    isLate = true
    if (pid !== undefined) killWithChildren(pid)
  }, timeoutSeconds * 1000)
  const failure = await new Promise<string | null>(resolve => {
    child.once('error', error => resolve(`could not be started: ${error.message}`))
    child.once('exit', (status, signal) => {
      if (isLate) resolve(`has not ended within ${timeoutSeconds} s`)
      else resolve(status === 0 ? null : `has ended with ${signal ?? `status ${status}`}`)
    })
  })
  clearTimeout(timer)
  if (pid !== undefined) {
    running.delete(pid)
    // Windows finds the children only of a process that is alive.
    if (!isWindows) killWithChildren(pid)
  }
  return { output: readFileSync(outputFile, 'utf8'), failure }
}

export function killRunningFiles(): void {
  for (const pid of running) killWithChildren(pid)
}

function killWithChildren(pid: number): void {
  try {
    if (isWindows) spawnSync('taskkill', ['/pid', String(pid), '/t', '/f'])
    else process.kill(-pid, 'SIGKILL')
  } catch {
    // No process of the group is left.
  }
}
