// The sources of settings that a command line of `moldau start` names, for programs beside the broker.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { usualPaths } from '../../broker/config/images/mounted-files.ts'
import { readSettingsFile, type SettingsFile } from '../../broker/config/sources/file-text.ts'
import type { Arguments } from '../../broker/config/sources/sources.ts'
import { readInputFile } from '../operations/input-file.ts'

/** The other images write the variables to a file before Kafka's scripts read it. Here, that file does not exist, and
 *  naming it means the variables. */
export function fileOfKafkaScript(path: string | undefined): SettingsFile | undefined {
  if (path === undefined) return undefined
  const isOfImage = usualPaths(process.env).includes(resolve(path)) && !existsSync(path)
  return isOfImage ? undefined : readSettingsFile(path, readInputFile(path, 'settings file'))
}

/** `words` follow `start`. Relative paths begin at `directory`. */
export function argumentsOfStart(words: readonly string[], directory = '.'): Arguments {
  const texts = { type: 'string', multiple: true } as const
  const options = { set: texts, override: texts, topic: texts, brokers: texts, 'ready-line': texts }
  const { values, positionals } = parseArgs({ args: [...words], options, strict: false, allowPositionals: true })
  const [path] = positionals
  return {
    file: fileOfKafkaScript(path && resolve(directory, path)),
    set: [...(values.set ?? []).map(String), ...(values.brokers ?? []).map(each => `moldau.brokers=${each}`)],
    overrides: (values.override ?? []).map(String),
    isFileFirst: words.includes('--as-kafka')
  }
}
