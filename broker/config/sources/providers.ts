// Replaces placeholders such as `${file:/etc/kafka/secrets.properties:keystore.password}`, which keep secrets out of a
// settings file (KIP-421). The three providers that come with Kafka are built in.
import { join } from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import { readProperties } from '../../../protocol/properties.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { readList } from '../settings/setting.ts'
import { decodeText, readSettingsFile } from './file-text.ts'

type Environment = Readonly<Record<string, string | undefined>>
type Provider = (path: string, key: string, env: Environment) => string | undefined

const PACKAGE = 'org.apache.kafka.common.config.provider.'
const PLACEHOLDER = /\$\{([^}:]+):(?:([^}]*):)?([^}:]*)\}/g

function propertyIn(path: string, key: string): string | undefined {
  const bytes = new NodeFiles().readFileSync(path) ?? Buffer.alloc(0)
  return readProperties(readSettingsFile(path, bytes).text, path).findLast(each => each.key === key)?.value
}

function contentOf(path: string): string | undefined {
  const bytes = new NodeFiles().readFileSync(path)
  return bytes === null ? undefined : decodeText(bytes, path).replace(/\r?\n$/, '')
}

const PROVIDERS = new Map<string, Provider>([
  [`${PACKAGE}FileConfigProvider`, propertyIn],
  [`${PACKAGE}DirectoryConfigProvider`, (path, key) => contentOf(join(path, key))],
  [`${PACKAGE}EnvVarConfigProvider`, (_, key, env) => env[key]]
])

/**
 * Throws ERR_CONFIG if a provider has no value for a placeholder. Kafka would keep the placeholder text as the value,
 * even for a password.
 */
export function withProvidedValues(settings: ReadonlyMap<string, string>, env: Environment): Map<string, string> {
  const names = readList(settings.get('config.providers') ?? '')
  const replaced = (setting: string, text: string): string =>
    text.replace(PLACEHOLDER, (placeholder, name: string, path: string | undefined, key: string) => {
      if (!names.includes(name)) return placeholder
      const provider = PROVIDERS.get(settings.get(`config.providers.${name}.class`)?.trim() ?? '')
      if (provider === undefined) {
        throw new MoldauError(
          'ERR_CONFIG',
          `config.providers.${name}.class: expected one of ${[...PROVIDERS.keys()].join(', ')}`
        )
      }
      const value = provider(path ?? '', key, env)
      if (value === undefined) throw new MoldauError('ERR_CONFIG', `${setting}: ${placeholder} has no value`)
      return value
    })
  return new Map([...settings].map(([setting, text]) => [setting, replaced(setting, text)]))
}
