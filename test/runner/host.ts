// The program that runs test files, one after the other. After each file it ends what the file has left behind, and
// reports to the runner. It stops after a file that has failed, so that this failure causes no others.
import { fstatSync, writeSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import tap from 'tap'
import { removeDirectories } from '../harness/directories.ts'
import { killPrograms } from '../harness/processes.ts'
import { eventually } from '../harness/waiting.ts'
import { cpuSeconds } from './cpu.ts'
import { END_OF_FILE, logHeading } from './outcome.ts'

/** A line of JSON on file descriptor 3. All values count from the start of the process. */
export interface FileEnd {
  readonly cpuSeconds: number
  readonly outputBytes: number
  readonly logBytes: number
  /** The file has passed, and the next one begins. Otherwise the process is ending. */
  readonly goesOn: boolean
}

const HANDLES = 'the end of the timers and sockets of this file'
const EXIT_MS = 3000

function report(goesOn: boolean): void {
  const end: FileEnd = { cpuSeconds: cpuSeconds(), outputBytes: fstatSync(1).size, logBytes: fstatSync(2).size, goesOn }
  writeSync(3, `${JSON.stringify(end)}\n`)
}

/** What keeps this process alive, apart from the turn of the event loop in which it is asked. */
async function openHandles(): Promise<string[]> {
  await nextTurn()
  const all = process.getActiveResourcesInfo()
  return all.filter((_, at) => at !== all.indexOf('Immediate'))
}

async function run(files: readonly string[]): Promise<void> {
  for (const [index, file] of files.entries()) {
    await import(pathToFileURL(file).href)
    // tap runs the tests in their order, so this one waits for those of the file.
    await tap.test(END_OF_FILE, async () => {
      await killPrograms()
      // A file with a process of its own may close its handles in the teardown of that process.
      if (files.length > 1 && tap.passing()) await eventually(openHandles, all => all.length === 0, { what: HANDLES })
    })
    if (!tap.passing()) return giveUp()
    if (index === files.length - 1) return
    removeDirectories()
    report(true)
    tap.setTimeout(Number(process.env.TAP_TIMEOUT) * 1000)
  }
}

/** A test that has failed may have left timers and sockets behind. */
function giveUp(): void {
  setTimeout(() => process.exit(1), EXIT_MS).unref()
}

// tap adds this option for a loader that is not used here. It would hide the warnings of every program that a test starts.
process.env.NODE_OPTIONS = process.env.NODE_OPTIONS?.replace('--no-warnings', '') ?? ''

tap.on('subtestStart', ({ name }: { name: string }) => writeSync(2, `${logHeading(name)}\n`))
process.on('exit', () => report(false))
await run(process.argv.splice(2))
