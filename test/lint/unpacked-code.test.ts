// The lint refuses code that is packed to save lines. Biome checks a planted file with the plugin.
import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { test } from 'tap'
import { directoryInProject } from '../harness/directories.ts'

const REFUSED = [
  'use({ a, ...{ b, c } })',
  'use([a, ...[b, c]])',
  'use(...[b, c])',
  'const [d, e] = [x, y]',
  'let [f, { g }, h] = [x, y, z]',
  'const [i, j] = [x, y] as const',
  'const [k, l]: [A, B] = [x, [...y]]',
  ';[a, b] = [x, y]',
  ';[a, b] = [b, x]',
  ';[a, b] = [x, a]'
]

const ACCEPTED = [
  'use({ a, ...b, ...(c && { d }), ...(e ? { f } : {}) })',
  'use([a, ...[b, c].map(f), ...(d ? [e] : [])])',
  'const [m, n] = pair',
  'const [o, p] = [x, y].map(f)',
  'const [q, r] = await Promise.all([x, y])',
  'const [s] = [...x]',
  ';[a, b] = [b, a]',
  ';[list[a], list[b]] = [list[b], list[a]]',
  ';[list[a], list[b]] = [list[b]!, list[a]!]',
  ';[a, b] = pair'
]

test('the lint reports spreads of literals and variables set from a literal list, but no swap', async t => {
  const lines = [...REFUSED, ...ACCEPTED]
  const cwd = directoryInProject({
    'biome.json': JSON.stringify({ plugins: [resolve('test', 'lint', 'unpacked-code.grit')] }),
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
