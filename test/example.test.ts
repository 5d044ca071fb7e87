// The example with orders prints exactly what the manual shows.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { NodeProgram } from './harness/processes.ts'

test('the manual shows the actual output of the example', async t => {
  const page = readFileSync('docs/building/replay.md', 'utf8')
  const shown = /<!-- example -->\n```\n([\s\S]*?)```\n<!-- \/example -->/.exec(page)?.[1]
  const program = fileURLToPath(new URL('../scripts/examples/orders.ts', import.meta.url))
  const { code, out, err } = await new NodeProgram([program]).ended
  t.equal(code, 0, err)
  t.equal(out, shown)
})
