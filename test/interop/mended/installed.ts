// The packed file, installed by npm outside of the clone: `moldau/kafkajs` in every way that it can be loaded, and JSON
// Schema, whose packages must find each other there.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { testRunners } from '../frame/cache.ts'
import { packedFile } from '../frame/packed.ts'
import type { Suite } from '../frame/suite.ts'
import { APPLICATION } from './application.ts'
import { INSTALL, succeed } from './tools.ts'

const LIMIT = { limitMs: 240_000 }
const FOR_FULL_RUN = [...['common', 'core', 'microservices'].map(each => `@nestjs/${each}@11.1.6`), 'webpack@5.101.3']
const TSC = join(testRunners, 'node_modules/typescript/bin/tsc')
const RESOLUTIONS = { node10: 'commonjs', node16: 'node16', bundler: 'esnext' }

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
    const prints = async (file: string, text = 'None,GZIP,Snappy,LZ4,ZSTD\n') =>
      assert.equal(await node(file, bootstrap, `${tag}-${topics++}`), text)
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
    for (const [resolution, module] of Object.entries(RESOLUTIONS)) {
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
      if (!existsSync(TSC)) checks.skip(name, 'the test runners are missing; add --build')
      else
        await check(name, () =>
          node(TSC, ...flags, '--module', module, '--moduleResolution', resolution, 'typed.ts', 'typed.mts')
        )
    }
    if (fast) return
    await check('NestJS: a request and its reply', () => prints('nest.cjs', '42\n'))
    await check('webpack', async () => {
      const config = { mode: 'production', target: 'node', entry: './imported.mjs', output: { path: scratch } }
      const report = "(error, stats) => console.log(error ?? stats.toString('errors-warnings'))"
      assert.equal(
        await node('-e', `require('webpack')(${JSON.stringify(config)}, ${report})`),
        'webpack compiled successfully\n'
      )
      await prints(join(scratch, 'main.js'))
    })
  }
}
