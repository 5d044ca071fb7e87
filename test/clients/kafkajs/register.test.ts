// `moldau/register` in real processes. The suites of test/interop/drop-in add tracers, NestJS and package managers.
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { test } from 'tap'
import { run } from '../../../scripts/kafka/process.ts'
import { PROJECT } from '../../harness/directories.ts'
import { Project } from '../../interop/drop-in/project.ts'

const IMPORT = ['--import', 'moldau/register']
const REQUIRE = ['--require', 'moldau/register']
const SHOW = "console.log('replay' in Kafka.prototype ? 'own' : 'stock')"
const showing = (name: string): string => `{ const { Kafka } = require('${name}'); ${SHOW} }`

const PROGRAMS = {
  'app.cjs': showing('kafkajs'),
  'app.mjs': `import { Kafka } from 'kafkajs'\n${SHOW}`,
  'first.mjs': `import 'moldau/register'\nimport { Kafka } from 'kafkajs'\n${SHOW}`,
  'forms.mjs': `import whole, * as names from 'kafkajs'
    for (const { Kafka } of [whole, names, await import('kafkajs')]) ${SHOW}`,
  'parent.cjs': `new (require('node:worker_threads').Worker)('./app.mjs')
    .on('exit', () => require('node:child_process').fork('app.cjs'))`,
  'loader.mjs': `import { readFileSync } from 'node:fs'
    export async function load(url, context, next) {
      const loaded = await next(url, context)
      return loaded.format === 'commonjs' ? { ...loaded, source: readFileSync(new URL(url)) } : loaded
    }`,
  'with-loader.mjs': "import { register } from 'node:module'\nregister('./loader.mjs', import.meta.url)"
}
const shop = new Project(PROGRAMS).withMoldauAndStock()

/** Adds a copy of stock kafkajs under the alias `second`. */
function withCopy(project: Project, version: string): Project {
  const folder = join(project.folder, 'node_modules/second')
  cpSync(join(PROJECT, 'node_modules/kafkajs'), folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'kafkajs', version }))
  return project
}

/** The lines of the standard output, then those of the standard error. */
async function output(args: string[], project = shop, env = {}): Promise<string> {
  const { stdout, stderr } = await run(process.execPath, args, { cwd: project.folder, env })
  const warnings = stderr.replace(/^\(Use .*\n|^.*\[MOLDAU_REGISTER\] Warning: moldau\/register has /gm, '')
  return (stdout + warnings).trim()
}

test('each way of loading it replaces the client for each kind of import, without a message', async t => {
  t.equal(await output([...IMPORT, 'forms.mjs']), 'own\nown\nown')
  t.equal(await output([...REQUIRE, 'app.cjs']), 'own')
  t.equal(await output(['first.mjs']), 'own')
  t.equal(await output([...REQUIRE, 'parent.cjs']), 'own\nown')
  t.equal(await output(['parent.cjs'], shop, { NODE_OPTIONS: IMPORT.join(' ') }), 'own\nown')
})

test('a process without kafkajs loads only one file', async t => {
  t.equal(await output([...REQUIRE, '-p', 'Object.keys(require.cache).length', 'missing.js']), '1')
})

test('moldau/kafkajs and a deep import give the same class, whichever is loaded first', async t => {
  const classes = ["require('kafkajs').Kafka", "require('moldau/kafkajs').Kafka", "require('kafkajs/src')"]
  for (const first of classes) t.equal(await output([...REQUIRE, '-p', `new Set([${first}, ${classes}]).size`]), '1')
})

test('the client of each copy uses the error classes and the codecs of that copy', async t => {
  const program = `async function main() {
    const broker = await require('moldau').startBroker({ topics: ['orders:1'] })
    for (const name of ['kafkajs', 'second']) {
      const { Kafka, CompressionCodecs, Partitioners } = require(name)
      const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: 0 })
      const producer = kafka.producer({ createPartitioner: Partitioners.LegacyPartitioner })
      const lz4 = CompressionCodecs[3]
      CompressionCodecs[3] = () => { console.log('codec of', name); return lz4() }
      await producer.connect()
      await producer.send({ topic: 'orders', compression: 3, messages: [{ key: 'a', value: 'tea' }] })
      await producer.disconnect()
      try { kafka.producer({ deliveryTimeout: -1 }) }
      catch (error) { console.log(error instanceof require(name + '/src/errors').KafkaJSError) }
    }
    await broker.stop()
  }
  main()`
  const project = withCopy(new Project({ 'main.cjs': program }).withMoldauAndStock(), '2.2.3')
  t.equal(await output([...REQUIRE, 'main.cjs'], project), 'codec of kafkajs\ntrue\ncodec of second\ntrue')
})

test('the client-only package stays as it is, and has the module too', async t => {
  const project = withCopy(new Project({}).withClientPackage('kafkajs').link('moldau', PROJECT), '2.2.4')
  const program = `${showing('kafkajs')}${showing('second')} require('moldau/register')`
  for (const flags of [REQUIRE, ['--import', 'kafkajs/register.js']])
    t.equal(await output([...flags, '-e', program], project), 'own\nown')
})

test('it warns about kafkajs that was loaded before it, and serves later imports', async t => {
  const program = `${showing('kafkajs')} require('moldau/register'); ${showing('kafkajs')}`
  t.match(await output(['-e', program]), /^stock\nown\nno effect on code that has already imported .*kafkajs\. .*$/)
})

test('it warns about an unsupported version', async t => {
  const project = withCopy(new Project({}).withMoldauAndStock(), '1.16.0')
  t.match(await output([...REQUIRE, '-e', showing('second')], project), /^stock\nno effect on kafkajs 1\.16\.0 in .*$/)
})

test('it warns about a loader that bypasses its hook', async t => {
  t.match(
    await output([...REQUIRE, '--no-deprecation', '--import', './with-loader.mjs', 'app.mjs']),
    /^stock\nno effect .* custom loader.*$/
  )
  const exiting = ['--input-type=module', '-e', "await import('./app.mjs'); process.exit()"]
  t.match(
    await output([...REQUIRE, '--no-deprecation', '--import', './with-loader.mjs', ...exiting]),
    /no effect .* custom loader/
  )
})

test('it warns about a bundle that contains kafkajs, or the module itself', async t => {
  const bundle = async (entry: string, format: 'cjs' | 'esm'): Promise<string> => {
    const outfile = format === 'cjs' ? 'bundle.cjs' : 'bundle.mjs'
    const js = format === 'cjs' ? '' : "const require = (await import('node:module')).createRequire(import.meta.url);"
    const options = { absWorkingDir: shop.folder, entryPoints: [entry], outfile, format, banner: { js } }
    await build({ ...options, bundle: true, minify: true, platform: 'node' })
    return outfile
  }
  for (const format of ['cjs', 'esm'] as const) {
    t.match(await output([...IMPORT, await bundle('app.mjs', format)]), /^stock\nno effect .* bundled into .*$/)
    t.match(await output([await bundle('first.mjs', format)]), /^stock\nno effect inside a bundle.*$/)
  }
})

test('it warns about a bundled ES module that is started without its extension', async t => {
  const project = new Project({ esm: { 'package.json': '{ "type": "module" }' } }).withMoldauAndStock()
  const js = "const require = (await import('node:module')).createRequire(import.meta.url);"
  const options = { absWorkingDir: shop.folder, entryPoints: ['app.mjs'], outfile: join(project.folder, 'esm/main.js') }
  await build({ ...options, format: 'esm', banner: { js }, bundle: true, platform: 'node' })
  t.match(await output([...IMPORT, 'esm/main'], project), /^stock\nno effect .* bundled into .*$/)
})
