// Runs every test of logs, journal, cleaner and catalog that uses the in-memory disk again, under the rules of Windows
// (as-on-windows.ts).
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { longOnly } from '../form.ts'
import { TestProgram } from '../harness/processes.ts'

const HERE = path.dirname(fileURLToPath(import.meta.url))
const RULES = new URL('./as-on-windows.ts', import.meta.url).href
const PRELOAD = new URL('../runner/preload.ts', import.meta.url).href
const SEED = new URL('../runner/fixed-seed.ts', import.meta.url).href
/** Syncs overlap only on Linux. */
const ONLY_ON_LINUX = path.join(HERE, 'journal', 'overlap.test.ts')

/** Whether a test file, or a fixture that it imports, creates an in-memory disk. */
function usesMemoryDisk(file: string): boolean {
  const text = readFileSync(file, 'utf8')
  const imported = [...text.matchAll(/from ['"](\.\/[^'"]+)['"]/g)].map(each => each[1]!)
  return text.includes('new MemoryFiles(') || imported.some(each => usesMemoryDisk(path.join(path.dirname(file), each)))
}

/** Returns the failures that the file reports, or null if it passes. */
async function failuresOf(file: string): Promise<string | null> {
  const program = new TestProgram([process.execPath, '--import', PRELOAD, '--import', RULES, '--import', SEED, file])
  const { code, out, err } = await program.ended
  return code === 0 ? null : (/^ *not ok(.*\n){1,40}/m.exec(out)?.[0] ?? err)
}

for (const folder of ['log', 'journal', 'cleaner', 'catalog']) {
  test(`the tests in ${folder}/ pass under the rules of Windows`, longOnly, async t => {
    const names = readdirSync(path.join(HERE, folder)).filter(name => name.endsWith('.test.ts'))
    const files = names
      .map(name => path.join(HERE, folder, name))
      .filter(file => file !== ONLY_ON_LINUX && usesMemoryDisk(file))
    t.not(files.length, 0)
    for (const file of files) t.equal(await failuresOf(file), null, path.basename(file))
  })
}
