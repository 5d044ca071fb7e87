// Tests the build script with a small project. The script builds only after changes, and can replace a program that is
// in use. npm's `prepare` builds the package only if it is installed as a dependency.

import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { TestProgram, UNHOOKED } from '../harness/processes.ts'
import { shows } from '../harness/shows.ts'

const project = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..')

function clone(): string {
  const root = temporaryDirectory({
    'package.json': '{ "type": "module", "exports": { "types": "./build/clients/word.d.ts" } }',
    'package-lock.json': '{ "packages": {} }',
    clients: {
      'cli.ts': "import { word } from './word.ts'\nprocess.stdout.write(word)\n",
      'word.ts': "export const word = 'one'\n",
      'entry.ts': 'export {}\n',
      queue: { 'index.ts': 'export {}\n' },
      'moldau.cts': "void import('../clients/cli.ts')\n",
      kafkajs: {
        'index.ts': 'export {}\n',
        'types.ts': 'export {}\n',
        'options.ts': 'export {}\n',
        'replay-types.ts': 'export {}\n',
        hooks: { 'register.cts': 'export {}\n' }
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
    scripts: {
      'code-cache.ts': "import { writeFileSync } from 'node:fs'\nwriteFileSync(process.argv[2]!, 'code')\n",
      release: {}
    },
    ...Object.fromEntries(['protocol', 'storage', 'replication', 'test'].map(name => [name, {}]))
  })
  const steps = ['scripts/build.mjs', 'scripts/release/declarations.ts', 'scripts/release/notices.ts']
  for (const name of ['tsconfig.json', ...steps]) copyFileSync(join(project, name), join(root, name))
  symlinkSync(join(project, 'node_modules'), join(root, 'node_modules'), 'junction')
  return root
}

const programOf = (root: string) => join(root, 'build', 'bin', 'moldau.cjs')
const [command, ...unhooked] = UNHOOKED
const run = (...words: string[]) => spawnSync(command, [...unhooked, ...words], { encoding: 'utf8' })
const said = (root: string) => run(programOf(root)).stdout
const madeAt = (root: string) => statSync(join(root, 'build', 'clients', 'cli.js'), { bigint: true }).ino

function build(root: string, words: readonly string[] = [], env: NodeJS.ProcessEnv = {}): Promise<number | null> {
  const clean = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('npm_')))
  const options = { env: { ...clean, ...env }, stdio: 'ignore' } as const
  const program = new TestProgram([command, ...unhooked, join(root, 'scripts', 'build.mjs'), ...words], options)
  return program.ended.then(({ code }) => code)
}

test('two concurrent builds produce one program, and the program stays usable during the rebuild', async t => {
  const root = clone()
  t.strictSame(await Promise.all([build(root), build(root)]), [0, 0])
  t.equal(said(root), 'one')
  writeFileSync(join(root, 'clients', 'word.ts'), "export const word = 'two'\n")
  let missing = 0
  const watch = setInterval(() => {
    if (!existsSync(programOf(root))) missing++
  }, 1)
  t.strictSame(await Promise.all([build(root, ['--force']), build(root, ['--force'])]), [0, 0])
  clearInterval(watch)
  t.equal(missing, 0)
  t.equal(said(root), 'two')
  t.strictSame(
    readdirSync(root).filter(name => name.startsWith('.build')),
    []
  )
})

test('the build writes only what has changed, and deletes the output of deleted sources', async t => {
  const root = clone()
  writeFileSync(join(root, 'clients', 'gone.ts'), 'export const gone = 1\n')
  // This lock belongs to a build that was killed. No process can have this id, because it is above the maximum in
  // Linux.
  writeFileSync(join(root, '.build-lock'), '4194999')
  t.equal(await build(root), 0)
  const first = madeAt(root)
  t.equal(await build(root), 0)
  t.equal(madeAt(root), first, 'without changes nothing is built')

  rmSync(join(root, 'clients', 'gone.ts'))
  t.equal(await build(root), 0)
  t.not(madeAt(root), first)
  t.notOk(existsSync(join(root, 'build', 'clients', 'gone.js')), 'the output of a deleted source is deleted')

  writeFileSync(join(root, 'clients', 'word.ts'), 'export const word: string = 2\n')
  t.not(await build(root), 0, 'a type error fails the build')
  t.equal(said(root), 'one', 'after a failed build the earlier program is still there')
  writeFileSync(join(root, 'clients', 'word.ts'), "export const word = 'two'\n")
  t.equal(await build(root), 0)
  t.equal(said(root), 'two')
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
  copyFileSync(join(project, 'scripts', 'moldau.cjs'), join(root, 'scripts', 'moldau.cjs'))
  const start = () => run(join(root, 'scripts', 'moldau.cjs'))
  shows(t, start(), { status: 0, stdout: 'one' })
  rmSync(join(root, 'build'), { recursive: true })
  rmSync(join(root, 'scripts', 'build.mjs'))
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
  writeFileSync(join(root, 'clients', 'word.ts'), "export const word: number = 'two'\n")
  t.equal(await build(root, ['--prepare'], { ...install, npm_command: 'link' }), 1, 'a clone has its types checked')
})
