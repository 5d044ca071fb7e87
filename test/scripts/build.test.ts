// Tests the build with a small project. It builds only after changes to the product, and writes declarations only on
// request. npm's `prepare` builds the package only if it is installed as a dependency.

import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'tap'
import { PROJECT, temporaryDirectory } from '../harness/directories.ts'
import { TestProgram, UNHOOKED } from '../harness/processes.ts'
import { shows } from '../harness/shows.ts'

const COPIED = [
  'tsconfig.json',
  'clients/moldau.cts',
  'clients/launch/in-process/real-time.ts',
  'scripts/build.ts',
  'scripts/bundle',
  'scripts/check-node.cjs',
  'scripts/moldau.cjs',
  'scripts/run-build.cjs',
  'scripts/release/declarations.ts',
  'scripts/release/notices.ts'
]

function clone(folder = 'clone', node = '>=26'): string {
  const files = {
    'package.json': JSON.stringify({
      type: 'module',
      engines: { node },
      exports: { types: './build/clients/word.d.ts' }
    }),
    'package-lock.json': '{ "packages": {} }',
    clients: {
      'cli.ts': "import { word } from './word.ts'\nprocess.stdout.write(word)\n",
      'word.ts': "export const word = 'one'\n",
      'entry.ts': 'export {}\n',
      queue: { 'index.ts': 'export {}\n' },
      'index.ts': 'export {}\n',
      kafkajs: {
        'index.ts': 'export {}\n',
        'types.ts': 'export {}\n',
        'options.ts': 'export {}\n',
        'replay-types.ts': 'export {}\n',
        hooks: { 'register.cts': '' }
      },
      launch: { 'in-process': { 'decoding-worker.ts': 'export {}\n' } },
      console: {
        'console-worker.ts': 'export {}\n',
        page: { 'main.tsx': '', 'console.css': '', 'console.html': '', 'console.svg': '' }
      }
    },
    broker: {
      partitions: { 'validation-worker.ts': 'export {}\n' },
      features: {
        schemas: {
          'registry-worker.ts': 'export {}\n',
          'comparison-worker.ts': 'export {}\n',
          checks: { 'check-worker.ts': 'export {}\n' }
        }
      }
    },
    scripts: { 'code-cache.ts': "import { writeFileSync } from 'node:fs'\nwriteFileSync(process.argv[2]!, 'code')\n" },
    test: {}
  }
  const root = join(temporaryDirectory({ [folder]: { moldau: files } }), folder, 'moldau')
  for (const name of COPIED) cpSync(join(PROJECT, name), join(root, name), { recursive: true })
  symlinkSync(join(PROJECT, 'node_modules'), join(root, 'node_modules'), 'junction')
  return root
}

const programOf = (root: string) => join(root, 'build', 'bin', 'moldau.cjs')
const [command, ...unhooked] = UNHOOKED
const run = (...words: string[]) => spawnSync(command, [...unhooked, ...words], { encoding: 'utf8' })
const said = (root: string) => run(programOf(root)).stdout
const madeAt = (root: string) => statSync(join(root, 'NOTICE'), { bigint: true }).mtimeNs
const setWord = (root: string, code: string) => writeFileSync(join(root, 'clients', 'word.ts'), code)

function build(root: string, words: readonly string[] = [], env: NodeJS.ProcessEnv = {}): Promise<number | null> {
  const clean = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('npm_')))
  const options = { env: { ...clean, ...env }, stdio: 'ignore' } as const
  const program = new TestProgram([command, ...unhooked, join(root, 'scripts', 'run-build.cjs'), ...words], options)
  return program.ended.then(({ code }) => code)
}

test('two concurrent builds produce one program', async t => {
  const root = clone()
  t.strictSame(await Promise.all([build(root), build(root)]), [0, 0])
  t.equal(said(root), 'one')
})

test('only a change of the product causes a build, and a failed build leaves the earlier program', async t => {
  const root = clone()
  t.equal(await build(root), 0)
  const first = madeAt(root)
  writeFileSync(join(root, 'test', 'word.test.ts'), 'export {}\n')
  t.equal(await build(root), 0)
  t.equal(madeAt(root), first, 'a test is no input of the build')

  setWord(root, 'export const word =\n')
  t.equal(await build(root), 1)
  t.equal(said(root), 'one')

  const stale = join(root, 'build', 'bin', 'chunk-AAAAAAAA.js')
  writeFileSync(stale, '')
  setWord(root, "export const word: number = 'two'\n")
  t.equal(await build(root), 0, 'the build checks no types')
  t.equal(said(root), 'two')
  t.notOk(existsSync(stale), 'the files of earlier builds are deleted')
})

test('declarations are written on request, and never outlive their sources', async t => {
  const root = clone()
  const declaration = join(root, 'build', 'clients', 'word.d.ts')
  t.equal(await build(root), 0)
  t.notOk(existsSync(declaration))
  t.equal(await build(root, ['--declarations']), 0)
  t.match(readFileSync(declaration, 'utf8'), /word = "one"/)
  t.notOk(existsSync(join(root, 'build', 'clients', 'cli.d.ts')), "the package's types do not reach this file")
  setWord(root, "export const word = 'two'\n")
  t.equal(await build(root), 0)
  t.notOk(existsSync(declaration))
  t.equal(await build(root, ['--declarations']), 0)
  t.match(readFileSync(declaration, 'utf8'), /word = "two"/)
})

test('the V8 code cache is built for the installed Node version; the program also runs without a cache', async t => {
  const root = clone()
  t.equal(await build(root), 0)
  const code = join(root, 'build', 'bin', `whole-${process.version}-${process.platform}-${process.arch}.cache`)
  const first = madeAt(root)
  rmSync(code)
  t.equal(await build(root), 0)
  t.ok(existsSync(code))
  t.equal(madeAt(root), first, 'for another version of Node only the compiled code is made')
  writeFileSync(join(root, 'scripts', 'code-cache.ts'), 'process.exit(1)\n')
  t.equal(await build(root), 0)
  t.equal(said(root), 'one')
})

test('in a git clone the moldau command builds the program; in an unbuilt package it explains the fix', t => {
  const root = clone()
  const start = () => run(join(root, 'scripts', 'moldau.cjs'))
  shows(t, start(), { status: 0, stdout: 'one' })
  rmSync(join(root, 'build'), { recursive: true })
  rmSync(join(root, 'scripts', 'run-build.cjs'))
  shows(t, start(), { status: 1, stdout: '', stderr: /was not built.*ignore-scripts/ })
  t.end()
})

test('the prepare script builds the package if it is installed as a dependency, but not in a clone', async t => {
  const root = clone()
  const install = { npm_command: 'install', npm_config_local_prefix: root }
  t.equal(await build(root, ['--prepare'], install), 0)
  t.equal(await build(root, ['--prepare'], { ...install, npm_command: 'ci' }), 0)
  t.equal(await build(root, ['--prepare'], { ...install, npm_command: 'exec' }), 0, 'the first npx in the clone')
  t.notOk(existsSync(programOf(root)))
  // If the package is a dependency from git, npm installs it for a project in another directory.
  t.equal(await build(root, ['--prepare'], { ...install, npm_config_local_prefix: dirname(root) }), 0)
  t.equal(said(root), 'one')
  rmSync(join(root, 'build'), { recursive: true })
  t.equal(await build(root, ['--prepare'], { ...install, npm_command: 'pack' }), 0)
  t.equal(said(root), 'one')
})

test('the build also runs below node_modules, where Node.js strips no types', async t => {
  const root = clone('node_modules')
  t.equal(await build(root, ['--prepare', '--declarations']), 0)
  t.equal(said(root), 'one')
})

test('an older Node.js than `engines` allows gets one line from the commands, and an error from the entries', async t => {
  const root = clone('clone', '>=999')
  const line = `moldau requires Node.js 999 or later, but this is Node.js ${process.versions.node}`
  t.equal(run(join(root, 'scripts', 'build.ts')).status, 0)
  for (const command of ['scripts/moldau.cjs', 'scripts/run-build.cjs', 'build/bin/moldau.cjs'])
    shows(t, run(join(root, command)), { status: 1, stdout: '', stderr: `${line}\n` })
  for (const entry of ['entry.cjs', 'entry.js', 'kafkajs.cjs', 'queue.cjs', 'queue.js', 'register.cjs'])
    t.match(run(join(root, 'build', 'bin', entry)).stderr, `\nError: ${line}\n`, entry)
  const asBun = ['--import', 'data:text/javascript,process.versions.bun="1"']
  t.equal(run(...asBun, join(root, 'scripts', 'moldau.cjs')).stdout, 'one', 'Bun has version numbers of its own')
})
