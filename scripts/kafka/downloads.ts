// Java programs and libraries that Maven downloads once, into the cache of the interop tests.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { run, which } from './process.ts'

export const cache = process.env.MOLDAU_INTEROP_CACHE ?? join(homedir(), '.cache', 'moldau-interop')

/** Each program gets a folder with these artifacts and all that they need. */
const JAVA_PROGRAMS = {
  connect: [
    ...['runtime', 'json', 'file', 'mirror'].map(name => `org.apache.kafka:connect-${name}:4.4.0`),
    ...['core', 'slf4j-impl'].map(name => `org.apache.logging.log4j:log4j-${name}:2.26.1`)
  ],
  'kafka-2.8': ['org.apache.kafka:kafka_2.13:2.8.2', 'org.slf4j:slf4j-simple:1.7.30'],
  'kafka-3.6': ['org.apache.kafka:kafka_2.13:3.6.2', 'org.slf4j:slf4j-simple:1.7.36'],
  // RocksDB has the version against which Kafka Streams is compiled.
  streams: ['org.apache.kafka:kafka-streams:4.4.0', 'org.rocksdb:rocksdbjni:10.1.3'],
  avro: [
    'org.apache.avro:avro:1.12.2',
    'com.fasterxml.jackson.core:jackson-annotations:2.23',
    ...['core', 'databind'].map(name => `com.fasterxml.jackson.core:jackson-${name}:2.23.1`),
    'org.slf4j:slf4j-api:2.0.20'
  ]
}
/** These get only the named artifacts. Kafka Streams runs with the libraries of Kafka's tools, and Avro only parses. */
const WITHOUT_DEPENDENCIES: readonly JavaProgram[] = ['streams', 'avro']
const NO_DEPENDENCIES = '<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>'
export type JavaProgram = keyof typeof JAVA_PROGRAMS
export const JAVA_PROGRAM_NAMES = Object.keys(JAVA_PROGRAMS) as JavaProgram[]

const javaFolder = (name: JavaProgram): string =>
  join(cache, `${name}-${createHash('sha256').update(String(JAVA_PROGRAMS[name])).digest('hex').slice(0, 12)}`)

/** The class path of a program, or undefined if it has not been downloaded. */
export function classPathOf(name: JavaProgram): string[] | undefined {
  return existsSync(join(javaFolder(name), 'installed')) ? [join(javaFolder(name), '*')] : undefined
}

/** Does nothing if the program is there, or if Maven is missing. Prints the reason of a failure. */
export async function downloadProgram(name: JavaProgram): Promise<void> {
  if (classPathOf(name) !== undefined || which('mvn') === undefined) return
  const cwd = javaFolder(name)
  console.error(`# downloading ${cwd}`)
  const coordinates = (artifact: string): string =>
    artifact.replace(/(.*):(.*):(.*)/, '<groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version>')
  const exclusions = WITHOUT_DEPENDENCIES.includes(name) ? NO_DEPENDENCIES : ''
  const dependencies = JAVA_PROGRAMS[name]
    .map(each => `<dependency>${coordinates(each)}${exclusions}</dependency>`)
    .join('')
  const project = `<modelVersion>4.0.0</modelVersion>${coordinates('moldau:interop:1')}`
  mkdirSync(cwd, { recursive: true })
  writeFileSync(join(cwd, 'pom.xml'), `<project>${project}<dependencies>${dependencies}</dependencies></project>`)
  const words = ['-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=.']
  const { code, stdout } = await run('mvn', words, { cwd, limitMs: 1_800_000 })
  if (code === 0) writeFileSync(join(cwd, 'installed'), '')
  else console.error(`# mvn: status ${code}\n${stdout.slice(-4000)}`)
}
