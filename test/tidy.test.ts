// Rules of this project that the compiler does not check: which folders may import each other, which packages a folder
// may use, the names and sizes of files, and what a folder must contain. Each rule is a function of all files and their
// text. So each rule can also be tested with files that violate it.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { projectFiles } from './harness/project.ts'

type Tree = ReadonlyMap<string, string>
type Rule = (tree: Tree) => string[]

const FOLDERS = ['broker', 'protocol', 'storage', 'replication', 'clients', 'test', 'scripts']
const MAY_IMPORT: Record<string, readonly string[]> = {
  protocol: [],
  storage: ['protocol'],
  replication: ['protocol'],
  broker: ['protocol', 'storage', 'replication'],
  // clients may import storage, because they start brokers on disks of their own, in this process and in the simulator.
  clients: ['protocol', 'storage', 'broker'],
  test: FOLDERS,
  scripts: ['protocol', 'storage', 'replication', 'broker', 'clients']
}

/** Packages and Node modules that only some folders may import. An entry is a path, or the beginning of one. A
 *  package includes its subpaths, such as node:fs/promises. */
const ROOMS: Record<string, readonly string[]> = {
  fastify: ['broker/http/', 'clients/console/'],
  preact: ['clients/console/page/'],
  level: ['storage/catalog/catalog.ts', 'storage/catalog/directory/snapshot-cache.ts'],
  'classic-level': ['storage/catalog/catalog.ts', 'storage/catalog/directory/snapshot-cache.ts'],
  msgpackr: ['storage/', 'clients/operations/records/message-pack.ts'],
  kafkajs: ['clients/'],
  'kafkajs/src': ['clients/kafkajs/hooks/'],
  aws4: ['storage/store/s3/'],
  'csv-parse': ['clients/operations/records/csv-document.ts'],
  'node:fs': [
    'storage/files/direct-writes.ts',
    'storage/files/file-lock.ts',
    'storage/files/files-node.ts',
    'storage/files/private-directory.ts',
    'storage/files/spare-descriptors.ts',
    'storage/store/directory-store.ts',
    'broker/net/plain-socket.ts',
    'clients/cli.ts',
    'clients/'
  ],
  'node:net': ['broker/net/', 'broker/net/peers.ts', 'storage/store/s3/range-connection.ts', 'clients/'],
  'node:tls': ['broker/net/', 'broker/net/peers.ts', 'storage/store/s3/range-connection.ts', 'clients/'],
  'node:child_process': ['clients/', 'storage/files/file-lock.ts']
}
/** Only this file may import the code of pino. Its types may be imported everywhere in broker/. */
const PINO_ROOM = 'broker/runtime/logger.ts'
const MAX_LINES = 600
const VAGUE = /(^|[/-])(utils?|helpers?|manager|misc|common)([-.]|$)/

const sources = (tree: Tree): [string, string][] => [...tree].filter(([path]) => /\.tsx?$/.test(path))
const folderOf = (path: string): string => path.split('/')[0] ?? ''
const partOf = (path: string): string | undefined => path.match(/^(broker\/features|broker|storage)\/[^/]+(?=\/)/)?.[0]
const isProduct = (path: string): boolean => !/^(test|scripts)\//.test(path)

interface Import {
  readonly from: string
  readonly typeOnly: boolean
}

function importsOf(text: string): Import[] {
  const found: Import[] = []
  for (const match of text.matchAll(/^\s*(import|export)\s+(type\s)?[^'"()]*?from\s+'([^']+)'/gm)) {
    found.push({ from: match[3]!, typeOnly: match[2] !== undefined })
  }
  for (const match of text.matchAll(/\b(?:import|require)\(\s*'([^']+)'\s*\)/g))
    found.push({ from: match[1]!, typeOnly: false })
  for (const match of text.matchAll(/^import\s+'([^']+)'/gm)) found.push({ from: match[1]!, typeOnly: false })
  return found
}

function resolveFrom(path: string, specifier: string): string {
  const parts = path.split('/').slice(0, -1)
  for (const part of specifier.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '.') parts.push(part)
  }
  return parts.join('/')
}

/** The command line may import everything, but no other file may import the command line. */
const COMMAND_LINE = 'clients/program.ts'

const layers: Rule = tree =>
  sources(tree)
    .filter(([path]) => path !== COMMAND_LINE)
    .flatMap(([path, text]) =>
      importsOf(text)
        .filter(each => each.from.startsWith('.'))
        .map(each => folderOf(resolveFrom(path, each.from)))
        .filter(to => to !== folderOf(path) && FOLDERS.includes(to) && !MAY_IMPORT[folderOf(path)]?.includes(to))
        .map(to => `${path} imports ${to}/`)
    )

/** The parts of each folder, lowest first. A part may import only itself and the parts before it. */
const ORDERS: Record<string, readonly string[]> = {
  storage: ['files', 'store', 'journal', 'log', 'remote', 'cleaner', 'repair', 'catalog'],
  broker: [
    'version.ts',
    'runtime',
    'net',
    'config',
    'audit',
    'limits',
    'security',
    'quotas',
    'quorum',
    'health',
    'partitions',
    'controller',
    'coordination',
    'fetch',
    'groups',
    'transactions',
    // Only the parts that assemble a broker may follow.
    'features',
    'handlers',
    'startup',
    'broker.ts',
    'metrics',
    'http',
    'start.ts'
  ],
  'broker/features': [
    'tiering',
    'repair',
    'shares',
    'undelete',
    'group-checks',
    'schemas',
    'backup',
    'mirror',
    'kafkajs',
    'rollback'
  ],
  'clients/console/api': [
    'previews.ts',
    'records',
    'moves',
    'cluster',
    'schemas',
    'jobs',
    'routes',
    'callers.ts',
    'json-size.ts',
    'app.ts'
  ],
  'clients/console/page': [
    'text',
    'state',
    'components',
    'schemas',
    'records',
    'topics',
    'groups',
    'security',
    'cluster',
    'outage.tsx',
    'mirrors.tsx',
    'overview.tsx',
    'main.tsx'
  ],
  clients: [
    'connection.ts',
    'cluster',
    'operations',
    'kafkajs',
    'queue',
    'image',
    'commands',
    'console',
    'kafka-scripts',
    'launch',
    'simulate',
    'index.ts',
    'library.ts',
    'entry.ts',
    'program.ts',
    'cli.ts'
  ],
  // dev comes last, so that production code does not import it.
  'clients/launch': ['local-apply.ts', 'temporary-directory.ts', 'processes', 'in-process', 'machine', 'dev']
}

const orders: Rule = tree =>
  Object.entries(ORDERS).flatMap(([folder, parts]) => {
    const isInside = (path: string): boolean => path.startsWith(`${folder}/`)
    const levelOf = (path: string): number => parts.indexOf(folderOf(path.slice(folder.length + 1)))
    return sources(tree)
      .filter(([path]) => isInside(path))
      .flatMap(([path, text]) => {
        if (levelOf(path) < 0) return [`${path} is in no part of ${folder}/ that has a level`]
        return localImports(path, text)
          .filter(to => isInside(to) && levelOf(to) > levelOf(path))
          .map(to => `${path} imports ${to}`)
      })
  })

const WRITE_PATH =
  /^broker\/(handlers\/records\/produce|partitions\/(client-appends|produce-checks|partition\/partition)\.)/

/** `Services` has the features too, so a handler could use one without an import. */
const writePath: Rule = tree =>
  sources(tree)
    .filter(
      ([path, text]) => WRITE_PATH.test(path) && /features\/|kafkajs|mirror|schemaChecks|softDeleted|backup/i.test(text)
    )
    .map(([path]) => `${path} names a feature; use the write rules or ProduceChecks`)

/** Only the command line starts the development cluster. */
const development: Rule = tree =>
  sources(tree)
    .filter(([path]) => isProduct(path) && path !== COMMAND_LINE && !path.startsWith('clients/launch/dev/'))
    .flatMap(([path, text]) =>
      localImports(path, text)
        .filter(to => to.startsWith('clients/launch/dev/'))
        .map(to => `${path} imports ${to}`)
    )

const localImports = (path: string, text: string): string[] =>
  importsOf(text)
    .filter(each => each.from.startsWith('.'))
    .map(each => resolveFrom(path, each.from))

/** The two entries of one folder that contain the two files. */
function entriesOf(from: string, to: string): [string, string] {
  const one = from.split('/')
  const other = to.split('/')
  const shared = one.slice(0, -1).findIndex((name, index) => name !== other[index])
  const length = shared < 0 ? one.length : shared + 1
  return [one.slice(0, length).join('/'), other.slice(0, length).join('/')]
}

/** No file or folder may import itself through its neighbours. Imports of types count too, because a reader of a file
 *  also has to read the files with its types. */
const cycles: Rule = tree => {
  const imports = new Map<string, Set<string>>()
  for (const [path, text] of sources(tree).filter(([path]) => folderOf(path) !== 'test')) {
    for (const [from, to] of localImports(path, text).map(each => entriesOf(path, each))) {
      imports.set(from, (imports.get(from) ?? new Set<string>()).add(to))
    }
  }
  const reaches = (start: string): boolean => {
    const seen = new Set<string>()
    const open = [...(imports.get(start) ?? [])]
    for (let path = open.pop(); path !== undefined; path = open.pop()) {
      if (path === start) return true
      if (seen.has(path)) continue
      seen.add(path)
      open.push(...(imports.get(path) ?? []))
    }
    return false
  }
  return [...imports.keys()].filter(reaches).map(path => `${path} imports itself, directly or through others`)
}

/** The folders of the tests may import each other, but a file must not load itself. */
const testCycles: Rule = tree => {
  const loads = new Map<string, string[]>()
  for (const [path, text] of sources(tree).filter(([path]) => folderOf(path) === 'test')) {
    const loaded = importsOf(text).filter(each => each.from.startsWith('.') && !each.typeOnly)
    loads.set(
      path,
      loaded.map(each => resolveFrom(path, each.from))
    )
  }
  return [...loads]
    .filter(([path, direct]) => {
      const reached = new Set(direct)
      for (const each of reached) for (const next of loads.get(each) ?? []) reached.add(next)
      return reached.has(path)
    })
    .map(([path]) => `${path} imports itself, directly or through others`)
}

const rooms: Rule = tree =>
  sources(tree)
    .filter(([path]) => isProduct(path))
    .flatMap(([path, text]) =>
      importsOf(text)
        .filter(({ from, typeOnly }) => {
          const name = from.startsWith('kafkajs/src/') ? 'kafkajs/src' : folderOf(from)
          if (name === 'pino') return path !== PINO_ROOM && !(typeOnly && path.startsWith('broker/'))
          return ROOMS[name] !== undefined && !ROOMS[name].some(room => path.startsWith(room))
        })
        .map(({ from }) => `${path} imports ${from}`)
    )

/** The code of groups, transactions and share partitions performs no I/O. So it may import only protocol/ and its own folder. The
 *  files that connect this code with the broker are excepted. */
const pureMachines: Rule = tree =>
  sources(tree)
    .filter(
      ([path]) =>
        /^broker\/(groups|transactions(?!\/writes)|features\/shares\/window)\//.test(path) &&
        !/\/(shard|coordinator|setup)\.ts$/.test(path)
    )
    .flatMap(([path, text]) =>
      importsOf(text)
        .filter(each => each.from.startsWith('.') && !each.typeOnly)
        .map(each => resolveFrom(path, each.from))
        .filter(to => folderOf(to) !== 'protocol' && !to.startsWith(partOf(path)!))
        .map(to => `${path} imports ${to}`)
    )

/** The modules of storage/log/ that the broker may import: the class Log, and code that needs no state of a log. */
const LOG_MODULES = [
  'log.ts',
  'read/file-span.ts',
  'segments/config.ts',
  'segments/file-names.ts',
  'segments/scan.ts',
  'write/validate.ts'
].map(name => `storage/log/${name}`)

const logImports: Rule = tree =>
  sources(tree)
    .filter(([path]) => isProduct(path) && folderOf(path) !== 'storage')
    .flatMap(([path, text]) =>
      localImports(path, text)
        .filter(to => to.startsWith('storage/log/') && !LOG_MODULES.includes(to))
        .map(to => `${path} imports ${to}`)
    )

/** Matches `log.state` and `{ state } = partition.log`. */
const USE_OF_LOG_STATE = /\b(log|\w+Log)[!?]?\.state\b|\{[^{}]*\bstate\b[^{}]*\} = .*\b(log|\w+Log)\b(?![.(])/

/** `Log.state` is private to storage/, which TypeScript cannot express. The simulator's checkers may read it, because they
 *  compare the segment files with what was acknowledged. */
const logState: Rule = tree =>
  sources(tree)
    .filter(([path]) => !/^(storage\/|test\/storage\/|clients\/simulate\/checkers\/|test\/tidy)/.test(path))
    .filter(([, text]) => USE_OF_LOG_STATE.test(text))
    .map(([path]) => `${path} uses the state of a log`)

/** The stores, what passes their calls on, and the one function that checks whether a broker may delete. */
const MAY_DELETE_OBJECTS = [
  'storage/store/',
  'broker/features/tiering/access/watched-store.ts',
  'clients/simulate/world/store.ts',
  'broker/features/tiering/deletion.ts'
]

const storeDeletions: Rule = tree =>
  sources(tree)
    .filter(([path]) => isProduct(path) && !MAY_DELETE_OBJECTS.some(each => path.startsWith(each)))
    .filter(([, text]) => /\bdeleteObjects\b/.test(text))
    .map(([path]) => `${path} deletes from the store without deleteFromStore`)

const MAY_PRODUCE_OR_FETCH = [
  'clients/cluster/',
  // These stand for other clients, or for a broker.
  'clients/simulate/',
  'clients/launch/in-process/request-faults.ts',
  // These send single fetches: for the fields of a response, or to inspect a replica that need not be the leader.
  'clients/operations/group-positions.ts',
  'clients/operations/replace/restore.ts',
  'clients/operations/replicas/replica-side.ts'
]

const oneClient: Rule = tree =>
  sources(tree)
    .filter(([path]) => path.startsWith('clients/') && !MAY_PRODUCE_OR_FETCH.some(each => path.startsWith(each)))
    .filter(([, text]) =>
      importsOf(text).some(each => !each.typeOnly && /\/messages\/(produce|fetch)\.ts$/.test(each.from))
    )
    .map(([path]) => `${path} sends Produce or Fetch; use the producer or the fetcher of clients/cluster`)

const noHiddenTime: Rule = tree =>
  sources(tree)
    .filter(
      ([path]) =>
        /^(protocol|storage|replication|broker\/(coordination|groups|transactions|features\/shares))\//.test(path) &&
        path !== 'storage/files/files-node.ts'
    )
    .flatMap(([path, text]) =>
      text
        .split('\n')
        .map((line, index) => [line.replace(/\/\/.*|^\s*\*.*/g, ''), index + 1] as const)
        .filter(([line]) =>
          /\b(Date\.now|Math\.random|performance\.now|setTimeout|setInterval|setImmediate)\b|new Date\(\)/.test(line)
        )
        .map(([, number]) => `${path}:${number} takes time or chance from the process`)
    )

/** The real file system is excepted from `noHiddenTime`, but it sets no timers either. */
const noTimers: Rule = tree =>
  sources(tree)
    .filter(([path, text]) => folderOf(path) === 'storage' && /\bset(Timeout|Interval)\(/.test(text))
    .map(([path]) => `${path} sets a timer of the process`)

const names: Rule = tree =>
  [...tree.keys()].filter(path => VAGUE.test(path)).map(path => `${path} has a name that says nothing`)

const sizes: Rule = tree =>
  sources(tree)
    .filter(([, text]) => text.split('\n').length > MAX_LINES + 1)
    .map(([path, text]) => `${path} has ${text.split('\n').length} lines`)

const headers: Rule = tree =>
  sources(tree)
    .filter(([, text]) => !/^(#!.*\n)?(\/\/|\/\*\*)/.test(text))
    .map(([path]) => `${path} does not open with what it is for`)

const leftovers: Rule = tree =>
  sources(tree)
    .filter(([path]) => path !== 'test/tidy.test.ts')
    .flatMap(([path, text]) =>
      text
        .split('\n')
        .map((line, index) => [line, index + 1] as const)
        .filter(([line]) => /\b(FIXME|TODO|XXX)\b|\btest\.(only|skip)\(|debugger/.test(line))
        .map(([, number]) => `${path}:${number} is a leftover`)
    )

/** Each top folder, and each part of broker/ and storage/, must have a README.md. */
const readmes: Rule = tree => {
  const parts = sources(tree).flatMap(([path]) => partOf(path) ?? [])
  const used = FOLDERS.filter(folder => [...tree.keys()].some(path => path.startsWith(`${folder}/`)))
  return [...new Set([...used, ...parts])]
    .filter(folder => !tree.has(`${folder}/README.md`))
    .map(folder => `${folder}/README.md is missing`)
}

/** If a page of the documentation names a source file, the path must exist. The path is relative to the root of the
 *  project or to the folder of the page. Examples between `<!-- name -->` markers are skipped, because they may name
 *  the user's own files. So are the programs that a page prints. */
const namedFiles: Rule = tree =>
  [...tree]
    .filter(([path]) => /(^|\/)(README|ARCHITECTURE|CONTRIBUTING)\.md$/.test(path))
    .flatMap(([path, text]) =>
      [...text.replace(/<!-- (\w+) -->.*?<!-- \/\1 -->/gs, '').matchAll(/[\w./-]+\.(?:tsx?|cts|mjs|cjs)\b/g)]
        .map(([name]) => name)
        .filter(name => !name.startsWith('build/') && !tree.has(name) && !tree.has(resolveFrom(path, name)))
        .filter(name => !text.includes(`\n// ${name}\n`))
        .map(name => `${path} names ${name}, which does not exist`)
    )

const codeOnlyInFolders: Rule = tree =>
  sources(tree)
    .filter(([path]) => !FOLDERS.includes(folderOf(path)))
    .map(([path]) => `${path} is code outside of the named folders`)

const RULES: Record<string, Rule> = {
  layers,
  orders,
  writePath,
  development,
  cycles,
  testCycles,
  rooms,
  pureMachines,
  logImports,
  logState,
  storeDeletions,
  oneClient,
  noHiddenTime,
  noTimers,
  names,
  sizes,
  headers,
  leftovers,
  readmes,
  namedFiles,
  codeOnlyInFolders
}

/** For each rule, a file that violates it. The rule must report this file. */
const OFFENCES: Record<string, [string, string]> = {
  layers: ['storage/x.ts', "// x\nimport { a } from '../broker/broker.ts'\n"],
  orders: ['broker/groups/x.ts', "// x\nimport type { A } from '../features/shares/a.ts'\n"],
  writePath: ['broker/handlers/records/produce.ts', '// x\nservices.kafkajs.admit()\n'],
  development: ['clients/x.ts', "// x\nimport { a } from './launch/dev/a.ts'\n"],
  cycles: ['storage/log/x.ts', "// x\nimport type { A } from './x.ts'\n"],
  rooms: ['broker/handlers/x.ts', "// x\nimport { readFile } from 'node:fs/promises'\n"],
  testCycles: ['test/x.ts', "// x\nimport { a } from './x.ts'\n"],
  noTimers: ['storage/files/files-node.ts', '// x\nsetTimeout(retry, 1)\n'],
  pureMachines: ['broker/groups/x.ts', "// x\nimport { a } from '../machine.ts'\n"],
  logImports: ['broker/x.ts', "// x\nimport { a } from '../storage/log/retention.ts'\n"],
  logState: ['broker/x.ts', '// x\nconst { segments } = partition.log.state\n'],
  storeDeletions: ['broker/features/backup/x.ts', '// x\nawait own.deleteObjects(keys)\n'],
  oneClient: ['clients/queue/x.ts', "// x\nimport { produce } from '../../protocol/messages/produce.ts'\n"],
  noHiddenTime: ['replication/x.ts', '// x\nexport const now = Date.now()\n'],
  names: ['broker/string-utils.ts', '// x\n'],
  sizes: ['protocol/x.ts', `// x\n${'\n'.repeat(MAX_LINES + 1)}`],
  headers: ['protocol/x.ts', 'export const a = 1\n'],
  leftovers: ['protocol/x.ts', '// x\n// FIXME later\n'],
  readmes: ['clients/x.ts', '// x\n'],
  namedFiles: ['broker/README.md', 'Look at `gone.ts`.\n'],
  codeOnlyInFolders: ['lib/x.ts', '// x\n']
}

function readTree(): Tree {
  const paths = projectFiles().filter(path => /\.([cm]?ts|tsx|[cm]js|md)$/.test(path))
  return new Map(paths.map(path => [path, readFileSync(path, 'utf8')]))
}

const tree = readTree()
for (const [name, rule] of Object.entries(RULES)) {
  test(`all files follow the rule ${name}, and a planted violation is reported`, async t => {
    t.strictSame(rule(tree), [], 'the tree keeps the rule')
    const [path, text] = OFFENCES[name] as [string, string]
    t.not(rule(new Map([[path, text]])).length, 0, 'a planted offence is seen')
  })
}
