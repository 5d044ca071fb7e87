// Finds the program that starts Apache Kafka: kafka.sh, or a replacement with the same commands.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { cache } from './downloads.ts'
import { which } from './process.ts'

const OWN_LAUNCHER = resolve(import.meta.dirname, 'kafka.sh')
/** The version that moldau is compared with. */
const REFERENCE_VERSION = '4.4.0'

export const KAFKA_PREREQUISITES =
  'running Apache Kafka needs bash, JDK 25, and either Maven or a distribution in the directory MOLDAU_KAFKA'

/** Returns undefined if this machine cannot run Kafka. MOLDAU_KAFKA is an unpacked distribution, or a replacement for the
 *  launcher. Sets KAFKA_VERSION, which the launcher reads. */
export function findKafka(): string | undefined {
  const location = process.env.MOLDAU_KAFKA ? resolve(process.env.MOLDAU_KAFKA) : undefined
  const isProgram = location !== undefined && statSync(location, { throwIfNoEntry: false })?.isFile() === true
  const distributed = location === undefined || isProgram ? undefined : versionIn(location)
  process.env.KAFKA_VERSION ??= distributed ?? REFERENCE_VERSION
  if (isProgram) return which(location)
  if (['bash', 'java', 'javac'].some(program => which(program) === undefined)) return undefined
  if (location !== undefined) {
    // Some callers start the launcher in another working directory.
    process.env.MOLDAU_KAFKA = location
    if (distributed === undefined) console.error(`MOLDAU_KAFKA: ${location} is not a Kafka distribution`)
    return distributed === undefined ? undefined : OWN_LAUNCHER
  }
  const isDownloaded = existsSync(join(cache, `kafka-${process.env.KAFKA_VERSION}`, 'libs'))
  return isDownloaded || which('mvn') !== undefined ? OWN_LAUNCHER : undefined
}

function versionIn(distribution: string): string | undefined {
  const libraries = join(distribution, 'libs')
  const names = existsSync(libraries) ? readdirSync(libraries) : []
  return names.flatMap(name => /^kafka-clients-(.+)\.jar$/.exec(name)?.[1] ?? [])[0]
}
