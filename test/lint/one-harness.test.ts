// The lint refuses a test that waits, or makes directories, ports or processes, without the harness. Biome checks a
// planted file with the project's biome.json.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { test } from 'tap'
import { directoryInProject } from '../harness/directories.ts'

const REFUSED = [
  "import { spawn } from 'node:child_process'",
  "import { mkdtempSync } from 'node:fs'",
  "import { tmpdir } from 'node:os'",
  "import { startBroker } from '../clients/index.ts'",
  "import { until } from '../clients/launch/processes/cluster.ts'",
  "import { freePorts } from '../clients/launch/processes/free-ports.ts'",
  't.testdir()',
  't.testdir({ a: 1 })',
  't.testdirName',
  'server.listen(9092)',
  "createServer().listen(0, '127.0.0.1')",
  'while (!isDone) await new Promise(setImmediate)',
  'while (a.length < 3) { await pause(10) }'
]

const ACCEPTED = [
  "import { spawnSync } from 'node:child_process'",
  "import { isFree } from '../clients/launch/processes/free-ports.ts'",
  "network.listen({ host: 'a', port: 1 })",
  "while (!isDone) await once(changes, 'change')",
  'while (!isDone) await pause(simulatedClock, 20)'
]

test('the lint reports each way around the harness, and nothing else', async t => {
  const config = readFileSync('biome.json', 'utf8').replace(/"\.\/[^"]+\.grit"/g, path =>
    JSON.stringify(resolve(JSON.parse(path)))
  )
  const lines = [...REFUSED, ...ACCEPTED]
  const cwd = directoryInProject({
    'biome.json': config,
    '.gitignore': 'build',
    test: { 'planted.ts': lines.join('\n') }
  })
  const biome = resolve('node_modules', '@biomejs', 'biome', 'bin', 'biome')
  const words = ['lint', '--reporter=github', '--max-diagnostics=none', 'test/planted.ts']
  const { stdout } = spawnSync(process.execPath, [biome, ...words], { cwd, encoding: 'utf8' })
  const found = stdout.matchAll(/^::error title=(?:plugin|lint\/style\/noRestrictedImports),.*?,line=(\d+)/gm)
  const reported = [...found].map(([, line]) => Number(line)).sort((a, b) => a - b)
  t.strictSame(
    reported.map(line => lines[line - 1]),
    REFUSED
  )
})
