// Runs test files in one process (host.ts). Then it ends the processes that they have left behind, and last of all
// removes their directories.
import { spawn, spawnSync } from 'node:child_process'
import { chmodSync, closeSync, fstatSync, mkdirSync, mkdtempSync, openSync, readSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { PROJECT } from '../harness/directories.ts'
import { isWindows } from '../systems.ts'
import { COMPILE_CACHE } from './compile-cache.ts'
import { usesFastCheck } from './files.ts'
import type { FileEnd } from './host.ts'
import { removeWithUsers } from './leftovers.ts'
import type { Ended } from './outcome.ts'

export interface FileOptions {
  readonly isLong: boolean
  /** The seed of fast-check. */
  readonly seed: number
  readonly timeoutSeconds: number
}

export interface FileRun extends Ended {
  readonly seconds: number
  readonly cpuSeconds: number
}

const HOST = fileURLToPath(new URL('./host.ts', import.meta.url))
const PRELOAD = new URL('./preload.ts', import.meta.url).href
const FIXED_SEED = new URL('./fixed-seed.ts', import.meta.url).href
/** A large young generation saves a fifth of the processor time of tests that allocate much, and a late first full
 *  collection another 5 %. The collector's helper threads only cost time, because other files keep all cores busy. */
export const COLLECTOR_FLAGS = ['--min-semi-space-size=16', '--initial-old-space-size=256', '--single-threaded-gc']
/** tap's own timeout comes first, because it names the test that hangs. It cannot end a loop that never yields. */
const TAP_SHARE_OF_TIMEOUT = 0.95

const running = new Set<TestProcess>()

/** Calls `onFile` for each file that has ended. The files after one that fails are not run. */
export async function runInOneProcess(
  files: readonly string[],
  options: FileOptions,
  onFile: (run: FileRun) => void
): Promise<void> {
  const test = new TestProcess(onFile)
  running.add(test)
  await test.run(files, options)
  running.delete(test)
  test.cleanUp()
}

export function cleanUpTestProcesses(): void {
  for (const each of running) each.cleanUp()
}

class TestProcess {
  readonly #onFile: (run: FileRun) => void
  /** The name is short, because the path of a Unix socket has at most 104 bytes. */
  readonly #directory = mkdtempSync(join(tmpdir(), 'moldau-'))
  readonly #inProject = join(PROJECT, '.work', 'tests', basename(this.#directory))
  /** These are files, because a pipe stays open while a process that the test has started is alive. */
  readonly #output = openSync(join(this.#directory, 'output'), 'a+')
  readonly #log = openSync(join(this.#directory, 'log'), 'a+')
  #reported = { cpuSeconds: 0, outputBytes: 0, logBytes: 0 }
  #beganMs = performance.now()
  #pid: number | undefined

  constructor(onFile: (run: FileRun) => void) {
    this.#onFile = onFile
    // Some tests run a broker as another user.
    chmodSync(this.#directory, 0o755)
    mkdirSync(join(this.#directory, 't'))
  }

  async run(files: readonly string[], options: FileOptions): Promise<void> {
    const imports = files.some(usesFastCheck) ? [PRELOAD, FIXED_SEED] : [PRELOAD]
    const flags = [...COLLECTOR_FLAGS, ...imports.flatMap(url => ['--import', url])]
    const child = spawn(process.execPath, [...flags, HOST, ...files], {
      stdio: ['ignore', this.#output, this.#log, 'pipe'],
      detached: !isWindows, // Makes a process group.
      env: this.#environment(options)
    })
    this.#pid = child.pid
    let isLate = false
    const limit = setTimeout(() => {
      isLate = true
      this.#kill()
    }, options.timeoutSeconds * 1000)
    let cpuSeconds: number | undefined
    createInterface({ input: child.stdio[3] as Readable }).on('line', line => {
      const end = JSON.parse(line) as FileEnd
      cpuSeconds = end.cpuSeconds
      if (!end.goesOn) return
      limit.refresh()
      this.#report(end, null)
    })
    // Windows finds the children only of a process that is alive.
    child.once('exit', () => isWindows || this.#kill())
    const failure = await new Promise<string | null>(resolve => {
      child.once('error', error => resolve(`could not be started: ${error.message}`))
      child.once('close', (status, signal) => {
        if (isLate) resolve(`has not ended within ${options.timeoutSeconds} s`)
        else resolve(status === 0 ? null : `has ended with ${signal ?? `status ${status}`}`)
      })
    })
    clearTimeout(limit)
    this.#pid = undefined
    const sizes = { outputBytes: fstatSync(this.#output).size, logBytes: fstatSync(this.#log).size }
    this.#report({ ...sizes, cpuSeconds: cpuSeconds ?? 0, goesOn: false }, failure)
  }

  cleanUp(): void {
    this.#kill()
    closeSync(this.#output)
    closeSync(this.#log)
    for (const each of [this.#directory, this.#inProject]) removeWithUsers(each)
  }

  #environment({ isLong, seed, timeoutSeconds }: FileOptions): NodeJS.ProcessEnv {
    const temporary = join(this.#directory, 't')
    return {
      ...process.env,
      // Every Node.js process parses these certificates at its start, and the tests trust only their own authorities.
      NODE_EXTRA_CA_CERTS: undefined,
      NODE_COMPILE_CACHE: COMPILE_CACHE,
      // A command in a test must never go to a cluster in the developer's own profiles.
      MOLDAU_PROFILE: undefined,
      MOLDAU_PROFILES_DIR: devNull,
      TAP_TIMEOUT: String(timeoutSeconds * TAP_SHARE_OF_TIMEOUT),
      TEMP: temporary,
      TMP: temporary,
      TMPDIR: temporary,
      TEST_DIRECTORY_IN_PROJECT: this.#inProject,
      TEST_LOGS: '1',
      TEST_LONG: isLong ? '1' : '0',
      TEST_SEED: String(seed)
    }
  }

  #report(end: FileEnd, failure: string | null): void {
    const before = this.#reported
    const nowMs = performance.now()
    this.#onFile({
      output: textOf(this.#output, before.outputBytes, end.outputBytes),
      log: textOf(this.#log, before.logBytes, end.logBytes),
      failure,
      goesOn: end.goesOn,
      seconds: (nowMs - this.#beganMs) / 1000,
      cpuSeconds: Math.max(0, end.cpuSeconds - before.cpuSeconds)
    })
    this.#reported = end
    this.#beganMs = nowMs
  }

  #kill(): void {
    if (this.#pid === undefined) return
    try {
      if (isWindows) spawnSync('taskkill', ['/pid', String(this.#pid), '/t', '/f'])
      else process.kill(-this.#pid, 'SIGKILL')
    } catch {
      // No process of the group is left.
    }
  }
}

function textOf(fd: number, from: number, to: number): string {
  const bytes = Buffer.allocUnsafe(to - from)
  return bytes.toString('utf8', 0, readSync(fd, bytes, 0, bytes.length, from))
}
