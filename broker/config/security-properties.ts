// The security settings of a client or of one listener, and the files that these settings refer to.
import { MoldauError } from '../../protocol/failure.ts'
import type { Files } from '../../storage/files/files.ts'
import { parseSetting } from './settings/setting.ts'
import { type BrokerKey, brokerSettings, type ValueOf } from './settings/table.ts'

/**
 * The values of the settings, keyed by Kafka's names without a listener prefix. Clients and brokers use the same names.
 */
export type Properties = ReadonlyMap<string, string>

export type FileReader = Pick<Files, 'readFile'>

/** The parsed value, or the default. Throws ERR_CONFIG. */
export function valueIn<K extends BrokerKey>(properties: Properties, key: K): ValueOf<K> {
  const text = properties.get(key) ?? brokerSettings[key].defaultText
  return (text === null ? null : parseSetting<unknown>(key, brokerSettings[key], text)) as ValueOf<K>
}

/** Throws ERR_CONFIG with the name of the setting if the file cannot be read. */
export async function readNamedFile(files: FileReader, key: string, path: string): Promise<Buffer> {
  const bytes = await files.readFile(path).catch((error: Error) => failSetting(`${key}: ${error.message}`))
  return bytes ?? failSetting(`${key}=${path}: the file does not exist`)
}

export function failSetting(message: string): never {
  throw new MoldauError('ERR_CONFIG', message)
}

/** Refuses a Java plug-in. Running without the plug-in could admit clients that the plug-in would refuse. */
export function checkBuiltIn(properties: Properties, key: BrokerKey): void {
  const name = properties.get(key) ?? ''
  if (name === '' || name.startsWith('org.apache.kafka.common.security.')) return
  failSetting(`${key}=${name}: Java classes cannot be loaded; only the behaviour of Kafka's own classes is built in`)
}
