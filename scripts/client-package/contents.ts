// The files of moldau-kafkajs, the client-only package that is installed under the name kafkajs. It contains stock
// kafkajs, because an override would also replace a dependency on it.
//   index.js, client.js             the entry, and the bundle of `moldau/kafkajs`
//   register.js                     `moldau/register`, for the copies of kafkajs that no override replaces
//   src/                            stock kafkajs, unchanged, for the client and for deep imports
//   traced/node_modules/kafkajs/    the files that tracers hook. Tracers recognize a package by the name of its directory,
//                                   and pnpm gives that directory the package's own name.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, posix, relative, resolve, sep } from 'node:path'
import { transformSync } from 'esbuild'
import { ensureDeclarations } from '../bundle/package-types.ts'
import { noticeOf, recordedContents } from '../release/notices.ts'
import { clientVersionOf } from '../release/version.ts'

const root = resolve(import.meta.dirname, '../..')
const require = createRequire(join(root, 'package.json'))
const stock = dirname(require.resolve('kafkajs'))
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')

const TRACED = 'traced/node_modules/kafkajs'
/** The client extends this copy of the class. So to `moldau/kafkajs`, which compares it with that of src/index.js, the
 *  package is a substitute for kafkajs, and an application with both packages has one client. */
const HOOKED = ['src/index.js', 'src/consumer/index.js', 'src/producer/index.js', 'src/producer/messageProducer.js']
const COPIES = new Map([
  ['index.js', `${TRACED}/stock.js`],
  ...HOOKED.map(file => [file, `${TRACED}/${file}`] as const)
])

/** With its comments and indentation, the installation would exceed 5 MB. The names stay, for stack traces. */
function compact(code: string): string {
  // Node.js reads the names for `import` from this statement, which esbuild would drop because it never runs.
  const at = code.lastIndexOf('0 && (module.exports = {')
  return transformSync(code.slice(0, at), { minifyWhitespace: true, lineLimit: 120 }).code + code.slice(at)
}

/** Node.js finds the names for `import` by following the last of these assignments. */
const ENTRY = `// The exports pass through the main file of exactly one directory named kafkajs, where tracers wrap them.
if (typeof __dirname === 'string' && !/[\\\\/]kafkajs$/.test(__dirname)) {
  module.exports = require('./${TRACED}/index.js')
} else {
  module.exports = require('./client.js')
}
`

function manifest(): object {
  const { version, engines, dependencies, repository } = require('./package.json')
  return {
    name: 'moldau-kafkajs',
    version: clientVersionOf(version),
    description: `The Kafka client of moldau ${version}, to be installed in place of kafkajs.`,
    license: 'Apache-2.0 AND MIT AND BSD-3-Clause',
    repository,
    engines,
    main: 'index.js',
    types: 'types/index.d.ts',
    // With snappy's binary, the installation would exceed 5 MB. The client uses that of the application, if there is one.
    // Declaring it as a peer would make yarn and pnpm load several instances of this package.
    optionalDependencies: Object.fromEntries(['@node-rs/crc32', 'lz4-napi'].map(name => [name, dependencies[name]]))
  }
}

/** The text of `source` for the path `to` in the package, with relative paths to the files of kafkajs. */
function relocated(source: string, to: string): string {
  return read(source).replace(/\brequire\(["'](kafkajs(?:\/[^"']+)?|\.[^"']+)["']\)/g, (_, specifier: string) => {
    const file = relative(stock, createRequire(source).resolve(specifier)).replaceAll(sep, '/')
    return `require('./${posix.relative(posix.dirname(`/${to}`), `/${COPIES.get(file) ?? file}`)}')`
  })
}

export function writeClientPackage(folder: string): void {
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  ensureDeclarations()
  cpSync(join(stock, 'src'), join(folder, 'src'), { recursive: true })
  for (const [file, copy] of COPIES) write(copy, relocated(join(stock, file), copy))
  write(`${TRACED}/index.js`, "module.exports = require('../../../client.js')\n")
  write(`${TRACED}/package.json`, JSON.stringify({ name: 'kafkajs', version: require('kafkajs/package.json').version }))
  write('client.js', compact(relocated(join(root, 'build/bin/kafkajs.cjs'), 'client.js')))
  write('index.js', ENTRY)
  write('register.js', read(root, 'build/bin/register.cjs').replace('"kafkajs.cjs"', '"client.js"'))
  write('register.d.ts', read(root, 'build/bin/register.d.cts'))
  write('types/stock.d.ts', read(stock, 'types/index.d.ts'))
  write('types/index.d.ts', read(root, 'build/bin/kafkajs.d.cts').replaceAll("from 'kafkajs'", "from './stock'"))
  write('package.json', `${JSON.stringify(manifest(), null, 2)}\n`)
  write('README.md', read(root, 'scripts/client-package/README.md'))
  write('LICENSE', read(root, 'LICENSE'))
  const contents = {
    'client.js': recordedContents(join(root, 'build/bin'))['kafkajs.cjs']!,
    'src/, types/stock.d.ts and, with changed import paths, traced/': [stock]
  }
  write('NOTICE', noticeOf('moldau-kafkajs', contents))
}
