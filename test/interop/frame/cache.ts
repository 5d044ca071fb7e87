// The programs that the interop tests build once and keep outside of the repository: test suites of clients in C, test
// runners, and the last release of moldau. They are in the folder $MOLDAU_INTEROP_CACHE, or ~/.cache/moldau-interop. `npm run
// interop -- --build` builds what is missing, which takes some minutes.

import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { cache, downloadProgram, JAVA_PROGRAM_NAMES, type JavaProgram } from '../../../scripts/kafka/downloads.ts'
import { run } from '../../../scripts/kafka/process.ts'

export { cache }

const { NODE_EXTRA_CA_CERTS } = process.env
/** The environment of npm, whose registry may need the certificates that suite-process.ts takes from all other processes. */
export const FOR_DOWNLOADS: Record<string, string> = NODE_EXTRA_CA_CERTS === undefined ? {} : { NODE_EXTRA_CA_CERTS }

/** A folder whose name changes with what is installed in it. */
const folderFor = (name: string, ...contents: string[]): string =>
  join(cache, `${name}-${createHash('sha256').update(contents.join('')).digest('hex').slice(0, 12)}`)

/** A binding loads only in the major version of Node.js for which it was compiled. */
const NODE_ABI = process.versions.modules

/** The tests spend most of their time waiting, so an optimized build of librdkafka would only take longer. */
const UNOPTIMIZED = '--disable-optimization --disable-debug-symbols'
/** Otherwise a feature whose headers are missing is left out, and the cache keeps that build when they are installed. */
const REQUIRED_FEATURES = '--enable-ssl --enable-gssapi --enable-zstd --enable-curl --enable-zlib'
/** Two tests need RapidJSON 1.1.0. It has an invalid template that nothing instantiates, which GCC 16 rejects. */
const WITH_RAPIDJSON = '--CXXFLAGS=-Wno-template-body'
const LIBRDKAFKA_OPTIONS = `${UNOPTIMIZED} ${REQUIRED_FEATURES} ${WITH_RAPIDJSON}`

const CONFLUENT = '@confluentinc/kafka-javascript@1.11.1'
export const confluentFolder = folderFor('rdk', CONFLUENT, LIBRDKAFKA_OPTIONS, NODE_ABI)
/** The tests of librdkafka. The npm package of its JavaScript client contains them. */
export const librdkafkaTests = join(
  confluentFolder,
  'node_modules/@confluentinc/kafka-javascript/deps/librdkafka/tests'
)

const NODE_RDKAFKA = 'node-rdkafka@3.6.1 mocha@12.0.3 bluebird@3.7.2'
export const nodeRdkafkaFolder = join(folderFor('nrd', NODE_RDKAFKA, confluentFolder), 'node_modules/node-rdkafka')

/** The tools with which users run their tests. */
export const TEST_RUNNERS = {
  ava: '8.6.1',
  jest: '30.5.2',
  '@jest/globals': '30.5.2',
  'ts-jest': '29.4.16',
  vitest: '5.1.2',
  vite: '8.4.6',
  // The newest that ts-jest accepts.
  typescript: '6.0.3',
  'typescript-5': 'npm:typescript@5.9.3',
  'typescript-7': 'npm:typescript@7.1.2',
  '@types/jest': '30.0.1',
  '@types/node': '26.6.13'
}
export const testRunners = folderFor('test-runners', JSON.stringify(TEST_RUNNERS))
export const tscOf = (major: 5 | 7): string => join(testRunners, `node_modules/typescript-${major}/bin/tsc`)
/** The values of `moduleResolution`. TypeScript 7 lacks node10, which version 5 uses for CommonJS by default. */
export const RESOLUTIONS = [
  { resolution: 'node10', module: 'commonjs', tsc: tscOf(5) },
  { resolution: 'node16', module: 'node16', tsc: tscOf(7) },
  { resolution: 'bundler', module: 'esnext', tsc: tscOf(7) }
]

/** The commit of each release. */
export const RELEASES = {
  '0.1.0': '3411a9e',
  '0.2.0': 'f711a42c',
  '0.3.0': 'b5198e7a',
  '0.4.0': '4fce83bb',
  '0.5.0': '4fd0b696',
  '0.6.0': '2dc37cfb',
  '0.7.0': '24c588ac',
  '0.8.0': '811184f9'
} as const
export type Release = keyof typeof RELEASES
/** The only release that may run in one cluster with this version. */
export const NEWEST_RELEASE = PREVIOUS_RELEASE satisfies Release
export const folderOf = (commit: string): string => join(cache, `moldau-${commit}`)
export const programOf = (commit: string): string => join(folderOf(commit), 'build/bin/moldau.cjs')
export const repository = resolve(import.meta.dirname, '../../..')

/** The clients of schema registries. */
const SCHEMA_CLIENTS = {
  npm: '@kafkajs/confluent-schema-registry@4.1.0 @confluentinc/schemaregistry@1.10.1',
  pip: 'confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2',
  go:
    'github.com/twmb/franz-go/pkg/sr@v1.9.0 github.com/hamba/avro/v2@v2.31.0' +
    ' github.com/bufbuild/protocompile@v0.14.1 google.golang.org/protobuf@v1.36.12'
}
const goSource = join(repository, 'test/interop/programs/schemas.go')
const schemaFolder = (name: keyof typeof SCHEMA_CLIENTS, source = ''): string =>
  folderFor(`schemas-${name}`, SCHEMA_CLIENTS[name], source)
/** For each, the file that exists when it is ready. */
export const schemaClients = {
  npm: join(schemaFolder('npm'), 'installed'),
  pip: join(schemaFolder('pip'), 'installed'),
  go: join(schemaFolder('go', readFileSync(goSource, 'utf8')), 'schemas')
}

export const NEST = [
  ...['common', 'core', 'microservices'].map(name => `@nestjs/${name}@12.9.0`),
  'reflect-metadata@0.2.2',
  'rxjs@7.8.2'
]
/** What the guides tell their readers to install. */
const GUIDE_PACKAGES = [...NEST, 'kafkajs@2.2.4', 'pg@8.23.1'].join(' ')
export const guidePackages = folderFor('guides', GUIDE_PACKAGES)
export const confluentBinding = join(librdkafkaTests, '../../../build/Release/confluent-kafka-javascript.node')

const PLATFORMATIC = '@platformatic/kafka@2.20.0'
export const platformaticFolder = folderFor('platformatic', PLATFORMATIC)

interface Step {
  done: string
  folder: string
  command: string
}

const librdkafka = dirname(librdkafkaTests)
const librdkafkaFolders = ['src', 'src-cpp'].map(each => join(librdkafka, each)).join(':')

/** These run one after the other, because the bindings use the librdkafka of the first. They need g++, make, python3 and
 *  the headers of OpenSSL, SASL, zstd, lz4, curl and zlib. */
const NATIVE_STEPS = {
  librdkafka: {
    done: join(librdkafkaTests, 'test-runner'),
    folder: confluentFolder,
    // The tests need librdkafka itself, but not its Node binding.
    command:
      `npm init -y >/dev/null && npm i ${CONFLUENT} --ignore-scripts --no-audit` +
      ` && cd '${librdkafka}' && ./configure ${LIBRDKAFKA_OPTIONS}` +
      ' && make -j2 libs && make -j2 -C tests build'
  },
  'node-rdkafka': {
    done: join(nodeRdkafkaFolder, 'build/Release/node-librdkafka.node'),
    folder: join(nodeRdkafkaFolder, '../..'),
    command:
      `npm init -y >/dev/null && npm i ${NODE_RDKAFKA} --ignore-scripts --no-audit &&` +
      ['CPATH', 'LIBRARY_PATH', 'LD_RUN_PATH'].map(name => ` ${name}='${librdkafkaFolders}'`).join('') +
      // The headers of the running Node.js, which node-gyp would download otherwise.
      ` npm_config_nodedir='${resolve(process.execPath, '../..')}' BUILD_LIBRDKAFKA=0 CXXFLAGS=-O0 npm rebuild node-rdkafka`
  },
  'confluent-binding': {
    done: confluentBinding,
    folder: confluentFolder,
    command:
      ['CPATH', 'LIBRARY_PATH', 'LD_RUN_PATH'].map(name => `${name}='${librdkafkaFolders}'`).join(' ') +
      ` npm_config_nodedir='${resolve(process.execPath, '../..')}' npm_config_build_from_source=true` +
      ' BUILD_LIBRDKAFKA=0 CKJS_LINKING=dynamic CXXFLAGS=-O0 npm rebuild @confluentinc/kafka-javascript'
  }
} satisfies Record<string, Step>

/** Two thirds of the packages of a release come with these. */
const NOT_FOR_BUILDS = ['tap', '@biomejs/biome', 'fast-check', 'playwright-core']

const releaseStep = (commit: string): Step => ({
  done: programOf(commit),
  folder: folderOf(commit),
  command:
    `git -C '${repository}' archive ${commit} | tar -x` +
    ` && sed -i.orig -e 's/"compilerOptions": {/& "noCheck": true,/' -e 's/ "test",//' tsconfig.json` +
    ` && npm pkg delete ${NOT_FOR_BUILDS.map(name => `devDependencies.${name}`).join(' ')}` +
    ' && npm ci --ignore-scripts --no-audit --no-fund && npm run --silent build'
})

const STEPS = {
  [NEWEST_RELEASE]: releaseStep(RELEASES[NEWEST_RELEASE]),
  'schemas-npm': {
    done: schemaClients.npm,
    folder: dirname(schemaClients.npm),
    command: `npm init -y >/dev/null && npm i --ignore-scripts --no-audit --no-fund ${SCHEMA_CLIENTS.npm} && touch installed`
  },
  guides: {
    done: join(guidePackages, 'installed'),
    folder: guidePackages,
    command: `npm init -y >/dev/null && npm i --ignore-scripts --no-audit --no-fund ${GUIDE_PACKAGES} && touch installed`
  },
  platformatic: {
    done: join(platformaticFolder, 'installed'),
    folder: platformaticFolder,
    command: `npm init -y >/dev/null && npm i --ignore-scripts --no-audit --no-fund ${PLATFORMATIC} && touch installed`
  },
  'schemas-pip': {
    done: schemaClients.pip,
    folder: dirname(schemaClients.pip),
    command: `python3 -m venv . && bin/pip install -q --no-compile '${SCHEMA_CLIENTS.pip}' && touch installed`
  },
  'schemas-go': {
    done: schemaClients.go,
    folder: dirname(schemaClients.go),
    command:
      `rm -f go.mod && cp '${goSource}' . && go mod init schemas && go get ${SCHEMA_CLIENTS.go}` +
      " && go build -mod=mod -gcflags='all=-N -l -dwarf=false' -o schemas"
  },
  'test-runners': {
    done: join(testRunners, 'node_modules/.package-lock.json'),
    folder: testRunners,
    command: `npm init -y >/dev/null && npm i --ignore-scripts --no-audit --no-fund ${Object.entries(TEST_RUNNERS)
      .map(each => each.join('@'))
      .join(' ')}`
  }
} satisfies Record<string, Step>

export type Build = keyof typeof NATIVE_STEPS | keyof typeof STEPS | JavaProgram

/** If a step fails, the reason is printed here, and the suite that needs the result is skipped. */
export async function buildMissing(builds: readonly Build[]): Promise<void> {
  const wanted = (steps: Record<string, Step>): Step[] =>
    Object.entries(steps).flatMap(([name, step]) => (builds.includes(name as Build) ? step : []))
  const native = async (): Promise<void> => {
    for (const step of wanted(NATIVE_STEPS)) await build(step)
  }
  // One after the other, because they share Maven's local repository.
  const withMaven = async (): Promise<void> => {
    for (const name of JAVA_PROGRAM_NAMES) if (builds.includes(name)) await downloadProgram(name)
  }
  await Promise.all([withMaven(), native(), ...wanted(STEPS).map(build)])
}

async function build({ done, folder, command }: Step): Promise<void> {
  if (existsSync(done)) return
  console.log(`# building ${done}`)
  mkdirSync(folder, { recursive: true })
  const outcome = await run('sh', ['-c', command], { cwd: folder, env: FOR_DOWNLOADS, limitMs: 1_800_000 })
  if (!existsSync(done)) console.log(`# ${command}: status ${outcome.code}\n${outcome.stderr.slice(-4000)}`)
}
