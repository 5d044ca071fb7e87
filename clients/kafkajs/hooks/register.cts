// `moldau/register`: replaces the class `Kafka` in each copy of kafkajs when Node.js loads that copy. Nothing is loaded
// earlier, so a tracer that starts later still sees kafkajs load, and a process without kafkajs pays almost nothing.

// An application that bundles this file as an ES module has no `require`.
const fs = process.getBuiltinModule('node:fs')
const { join } = process.getBuiltinModule('node:path')
const Module = process.getBuiltinModule('node:module')

type Codecs = Record<string, () => unknown>
type Compile = (this: NodeJS.Module, source: string, file: string, ...rest: unknown[]) => unknown

/** The public hooks do not run after a module, when its exports exist. An `import` of CommonJS also ends in this method. */
const loader = Module.prototype as unknown as { _compile: Compile }
const compile = loader._compile
const cache: NodeJS.Dict<NodeJS.Module> = Reflect.get(Module, '_cache')

const REGISTERED = Symbol.for('moldau.register')
/** Version 1 has another default partitioner, so replacing it would move keys to other partitions. */
const SUPPORTED = /^kafkajs 2\.[0-2]\.\d+$/
const CLASS_FILE = join('src/index.js')
const JEST = join('/jest-runtime/build/index.js')
const USE_ALIAS = 'Make kafkajs an alias of moldau/kafkajs, or install moldau-kafkajs under that name'
/** By then, a service has loaded its modules. */
const STARTED_MS = 10_000
const seen = new WeakSet<NodeJS.Module>()
const warned = new Set<string>()

function warn(what: string, advice: string): void {
  if (warned.has(what)) return
  warned.add(what)
  const message = `moldau/register has no effect ${what}. ${advice}.`
  const code = 'MOLDAU_REGISTER'
  // `emitWarning` waits for the next tick, which an exiting process does not have. But only that function reaches the real
  // process from the copy that Jest gives to a test, and Node.js prints no `Error` that was made in another V8 context.
  const isInOtherContext = !((process as unknown) instanceof Object)
  if (isInOtherContext || process.listenerCount('warning') === 0) process.emitWarning(message, { code })
  else process.emit('warning', Object.assign(new Error(message), { name: 'Warning', code }))
}

/** Recognizes a loaded copy by its files, because an alias gives the directory another name. */
function isFileOfKafkajs(file: string, name: string): boolean {
  return file.endsWith(name) && `${file.slice(0, -name.length)}${join('src/consumer/assignerProtocol.js')}` in cache
}

/** The client-only package has the same files, but its class has `replay`. */
function isNewCopy(main: NodeJS.Module | undefined): main is NodeJS.Module {
  if (!main?.filename || !isFileOfKafkajs(main.filename, 'index.js') || seen.has(main)) return false
  const prototype = main.exports.Kafka?.prototype
  return prototype !== undefined && !('replay' in prototype)
}

/** Each copy gets its own instance of the client, which uses that copy's error classes, partitioners and tracer hooks. */
function clientFor(main: NodeJS.Module): { Kafka: unknown; CompressionCodecs: Codecs } {
  const file = join(__dirname, 'kafkajs.cjs')
  const client = new Module(file)
  // Not through `require`, where a tracer would wrap the stock class in addition to its replacement.
  const stock = { ...main.exports }
  client.require = (name: string) => {
    if (Module.isBuiltin(name)) return process.getBuiltinModule(name)
    return name.includes('/src/') ? main.require(`.${name.slice(name.indexOf('/src/'))}`) : stock
  }
  compile.call(client, fs.readFileSync(file, 'utf8'), file)
  return client.exports
}

/** Applications add codecs to the table of kafkajs, so the client must look them up there. */
function shareCodecs(own: Codecs, stock: Codecs): void {
  for (const [type, codec] of Object.entries(own)) {
    if (String(stock[type]).includes('KafkaJSNotImplemented')) stock[type] = codec
    delete own[type]
  }
  Object.setPrototypeOf(own, stock)
}

/** Returns whether the class was replaced. */
function replaceIn(main: NodeJS.Module): boolean {
  seen.add(main)
  const folder = main.path
  try {
    const { name, version } = JSON.parse(fs.readFileSync(join(folder, 'package.json'), 'utf8'))
    if (!SUPPORTED.test(`${name} ${version}`)) {
      warn(`on ${name} ${version} in ${folder}`, 'It supports kafkajs 2.0 to 2.2')
      return false
    }
    const { Kafka, CompressionCodecs } = clientFor(main)
    shareCodecs(CompressionCodecs, main.exports.CompressionCodecs)
    main.exports.Kafka = Kafka
    cache[join(folder, CLASS_FILE)]!.exports = Kafka
    return true
  } catch (error) {
    warn(`on ${folder}`, String(error))
    return false
  }
}

/** These strings survive minification. The first two are in different files of kafkajs, and the third is the client's. */
function warnIfBundle(source: string, file: string): void {
  const hasStock = source.includes('Kafka:clusterRetry') && source.includes('KafkaJSNumberOfRetriesExceeded')
  if (hasStock && !source.includes('MOLDAU_KAFKAJS_WRAPPER'))
    warn(`on the kafkajs that is bundled into ${file}`, 'Mark kafkajs as external')
}

const compileAndReplace: Compile = function (source, file, ...rest) {
  warnIfBundle(source, file)
  const result = compile.call(this, source, file, ...rest)
  // Tools that compile a string may give it no name.
  if (typeof file !== 'string') return result
  if (isNewCopy(cache[file])) replaceIn(this)
  // A deep import of the class can come before any import of the package.
  else if (isFileOfKafkajs(file, CLASS_FILE) && !(join(file, '../../index.js') in cache)) this.require('../index.js')
  else if (file.endsWith(JEST)) warn("on Jest's tests", USE_ALIAS)
  return result
}

/** If an asynchronous loader hook provides the source of a CommonJS file, Node.js runs it without `_compile`. */
function warnIfBypassed(): void {
  for (const main of Object.values(cache).filter(isNewCopy))
    warn(`on ${main.path}, which a custom loader has loaded`, USE_ALIAS)
}

function register(): void {
  Reflect.set(Module, REGISTERED, true)
  loader._compile = compileAndReplace
  for (const main of Object.values(cache).filter(isNewCopy)) {
    if (replaceIn(main))
      warn(`on code that has already imported ${main.path}`, 'Load it first, with node --require moldau/register')
  }
  // Vitest gives this flag to the workers of the pools that have a module system of their own.
  if (process.env.VITEST !== undefined && process.execArgv.includes('--experimental-vm-modules'))
    warn("in Vitest's pools vmThreads and vmForks", 'Use the pool forks or threads')
  setTimeout(warnIfBypassed, STARTED_MS).unref()
  process.once('exit', warnIfBypassed)
  // The source of an ES module does not pass the hook.
  try {
    const entry = Module.createRequire(__filename).resolve(process.argv[1] ?? '')
    if (/\.m?js$/.test(entry)) warnIfBundle(fs.readFileSync(entry, 'latin1'), entry)
  } catch {
    // With --eval, the argument need not be a file.
  }
}

if (cache[module.filename] !== module) warn('inside a bundle or the module system of a test runner', USE_ALIAS)
else if (!(REGISTERED in Module)) register()
