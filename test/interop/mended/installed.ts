// The packed file, installed by npm outside of the clone: the client entries in every way that they can be loaded, and JSON
// Schema, whose packages must find each other there.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { notBuilt } from '../../missing-tools.ts'
import { NEST, RESOLUTIONS, testRunners } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { APPLICATION } from './application.ts'
import { INSTALL, succeed } from './tools.ts'

const LIMIT = { limitMs: 240_000 }
const FOR_FULL_RUN = [...NEST, 'webpack@5.114.6']
/** LevelDB, with its binaries for all systems, takes 2.6 MB of this. */
const PACKED_BYTES_MAX = 9_000_000
const CODECS = 'None,GZIP,Snappy,LZ4,ZSTD\n'

export const installedPackage: Suite = {
  name: 'installed',
  settings: { 'group.initial.rebalance.delay.ms': '0' },
  async run({ scratch, bootstrap, fast, tag }, checks) {
    const folder = join(scratch, 'shop')
    mkdirSync(folder)
    for (const [name, text] of Object.entries(APPLICATION)) writeFileSync(join(folder, name), text)
    await succeed(folder, 'npm', [...INSTALL, await packedFile(), ...(fast ? [] : FOR_FULL_RUN)])
    const check = (name: string, body: () => Promise<unknown>) => checks.check(name, body, LIMIT)
    const node = (...args: string[]) => succeed(folder, process.execPath, args)
    let topics = 0
    const prints = async (file: string, text = CODECS) =>
      assert.equal(await node(file, bootstrap, `${tag}-${topics++}`), text)
    await checkContent(folder, checks)
    await checkWorkers(folder, [bootstrap, `${tag}-jobs`], fast, checks)
    await check('JSON Schema', () => prints('json-schema.mjs', '200 422\n'.repeat(2)))
    await check('require', () => prints('required.cjs'))
    await check('import', () => prints('imported.mjs'))
    // The bundles lie beside the application's folder, where they find no package.
    for (const format of ['cjs', 'esm'] as const) {
      await check(`esbuild, ${format}`, async () => {
        const outfile = join(scratch, format === 'cjs' ? 'bundle.cjs' : 'bundle.mjs')
        const js =
          format === 'cjs' ? '' : "const require = (await import('node:module')).createRequire(import.meta.url);"
        await build({
          entryPoints: [join(folder, 'imported.mjs')],
          outfile,
          format,
          bundle: true,
          minify: true,
          platform: 'node',
          banner: { js }
        })
        await prints(outfile)
      })
    }
    for (const { resolution, module, tsc } of RESOLUTIONS) {
      const name = `types with moduleResolution ${resolution}`
      const flags = [
        '--strict',
        '--noEmit',
        '--skipLibCheck',
        '--lib',
        'es2020',
        '--types',
        'node',
        '--typeRoots',
        join(testRunners, 'node_modules/@types')
      ]
      if (!existsSync(tsc)) checks.skip(name, notBuilt('test-runners'))
      else
        await check(name, () =>
          node(tsc, ...flags, '--module', module, '--moduleResolution', resolution, 'typed.ts', 'typed.mts')
        )
    }
    if (fast) return
    await check('NestJS: a request and its reply', () => prints('nest.cjs', '42\n'))
    await check('webpack', async () => prints(await withWebpack(folder, 'imported.mjs')))
  }
}

async function checkContent(folder: string, checks: Checks): Promise<void> {
  await checks.check('the packed file is below 9 MB', async () => {
    const { size } = statSync(await packedFile())
    assert.ok(size < PACKED_BYTES_MAX, `${size} bytes`)
  })
  await checks.check("of the broker's folders, moldau/queue has only what a connection needs", async () => {
    const code = readFileSync(join(folder, 'node_modules/moldau/build/bin/queue.cjs'), 'utf8')
    const parts = new Set(code.match(/(?<=^\/\/ )(broker|storage|replication)\/[\w-]+/gm))
    const shared = [
      'broker/config',
      'broker/net',
      'broker/runtime',
      'broker/security',
      'broker/version',
      'storage/files',
      'storage/store'
    ]
    assert.deepEqual([...parts].sort(), shared)
  })
}

async function checkWorkers(folder: string, args: string[], fast: boolean, checks: Checks): Promise<void> {
  const output = (file: string) => succeed(folder, process.execPath, [file, ...args])
  const check = (name: string, make: () => Promise<string>, expected = CODECS) =>
    checks.check(name, async () => assert.equal(await output(await make()), expected), LIMIT)
  const withEsbuild = async (file: string, format: 'cjs' | 'esm'): Promise<string> => {
    const outfile = join(folder, '..', format === 'cjs' ? 'worker.cjs' : 'worker.mjs')
    await build({ entryPoints: [join(folder, file)], outfile, format, bundle: true, minify: true, platform: 'node' })
    return outfile
  }
  await output('required.cjs')
  await check('worker.cjs', async () => 'worker.cjs')
  for (const file of ['worker.mjs', 'worker-of-main-entry.mjs']) {
    await check(`${file} with esbuild, cjs`, () => withEsbuild(file, 'cjs'))
    await check(`${file} with esbuild, esm`, () => withEsbuild(file, 'esm'))
    if (!fast) await check(`${file} with webpack`, () => withWebpack(folder, file))
  }
  await check('a bundled startBroker() says what to do', () => withEsbuild('broker.mjs', 'cjs'), 'ERR_USAGE true\n')
}

/** Returns the path of the bundle. */
async function withWebpack(folder: string, file: string): Promise<string> {
  const path = join(folder, '..')
  const config = { mode: 'production', target: 'node', entry: `./${file}`, output: { path } }
  const report = "(error, stats) => console.log(error ?? stats.toString('errors-warnings'))"
  const program = `require('webpack')(${JSON.stringify(config)}, ${report})`
  assert.equal(await succeed(folder, process.execPath, ['-e', program]), 'webpack compiled successfully\n')
  return join(path, 'main.js')
}
