// The program that runs test files, one after the other. After each file it ends what the file has left behind, and
// reports to the runner. It stops after a file that has failed, so that this failure causes no others.
import { fstatSync, writeSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import tap from 'tap'
import { removeDirectories } from '../harness/directories.ts'
import { killPrograms } from '../harness/processes.ts'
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

function report(goesOn: boolean): void {
  const end: FileEnd = { cpuSeconds: cpuSeconds(), outputBytes: fstatSync(1).size, logBytes: fstatSync(2).size, goesOn }
  writeSync(3, `${JSON.stringify(end)}\n`)
}

async function run(files: readonly string[]): Promise<void> {
  for (const [index, file] of files.entries()) {
    await import(pathToFileURL(file).href)
    // The last file ends with the process, as it does without this program.
    if (index === files.length - 1) return
    // tap runs the tests in their order, so this one waits for those of the file.
    await tap.test(END_OF_FILE, async () => {})
    if (!tap.passing()) return
    await killPrograms()
    removeDirectories()
    report(true)
    tap.setTimeout(Number(process.env.TAP_TIMEOUT) * 1000)
  }
}

tap.on('subtestStart', ({ name }: { name: string }) => writeSync(2, `${logHeading(name)}\n`))
process.on('exit', () => report(false))
await run(process.argv.splice(2))
