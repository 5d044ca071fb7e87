// A start silently falls back to the plain script if V8 rejects the compiled code, and then takes twice as long.

import { isAscii } from 'node:buffer'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { PROJECT, temporaryDirectory } from '../harness/directories.ts'
import { UNHOOKED } from '../harness/processes.ts'

const READER = `
  const bytes = fs.readFileSync(process.argv[1])
  const end = 8 + bytes.readUInt32LE(0)
  new vm.Script(bytes.toString('utf8', end), { cachedData: bytes.subarray(8, end) }).cachedDataRejected`

test('a new process accepts the compiled code that the build writes', async t => {
  const file = join(temporaryDirectory(), 'whole.cache')
  const node = (...args: string[]): string =>
    execFileSync(UNHOOKED[0], [...UNHOOKED.slice(1), ...args], { encoding: 'utf8' })
  node(fileURLToPath(new URL('../../scripts/code-cache.ts', import.meta.url)), file)
  t.equal(node('--print', READER, file).trim(), 'false')
  t.ok(
    isAscii(readFileSync(join(PROJECT, 'build/bin/whole.cjs'))),
    'one other character doubles the memory of the script'
  )
})
