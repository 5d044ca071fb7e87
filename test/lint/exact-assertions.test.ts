// The lint refuses loose comparisons. Biome checks a planted file with the plugins of the project's biome.json.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'tap'
import { directoryInProject } from '../harness/directories.ts'

const REFUSED = [
  't.same(a, 0)',
  "t.notSame(a, b, 'name')",
  't.match(a, [])',
  "t.match(a, [1], 'name')",
  't.match(a, { b: { c: [] } })',
  't.match(a, [1] as const)',
  't.has(a, { b: [1] })',
  't.throws(a, { b: [1] })',
  't.rejects(a, { b: [1] })'
]

const ACCEPTED = [
  't.strictSame(a, [])',
  'shows(t, a, { b: [] })',
  't.match(a, /[bc]/)',
  "t.match([a, b].join(), 'c')",
  "t.rejects(send({ topics: [] }), { code: 'ERR_CLOSED' })"
]

test('the lint reports each loose comparison, and no exact one', async t => {
  const { plugins } = JSON.parse(readFileSync('biome.json', 'utf8')) as { plugins: string[] }
  const lines = [...REFUSED, ...ACCEPTED]
  const cwd = directoryInProject({
    'biome.json': JSON.stringify({ plugins: plugins.map(path => resolve(path)) }),
    'planted.ts': lines.join('\n')
  })
  const biome = resolve(join('node_modules', '@biomejs', 'biome', 'bin', 'biome'))
  const { status, stdout } = spawnSync(process.execPath, [biome, 'lint', '--reporter=github', 'planted.ts'], {
    cwd,
    encoding: 'utf8'
  })
  const reported = [...stdout.matchAll(/^::error title=plugin,.*?,line=(\d+)/gm)].map(([, line]) => Number(line))
  t.strictSame(
    reported.sort((a, b) => a - b).map(line => lines[line - 1]),
    REFUSED
  )
  t.equal(status, 1)
})
