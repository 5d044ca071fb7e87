// Reads the JAAS file as Java does (sun.security.provider.ConfigFile): by a path or a `file:` URL, and with `${NAME}`
// in a value replaced by a system property.
import { sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type FileReader, failSetting, readNamedFile } from '../../config/security-properties.ts'
import { jvmProperties } from '../../config/sources/environment.ts'
import { readSettingsFile } from '../../config/sources/file-text.ts'
import { type LoginModule, parseJaasFile } from './jaas.ts'

export const JAAS_FILE = 'moldau.jaas.file'

/**
 * Returns the login modules of the section `listener.KafkaServer`, or else of `KafkaServer` (JaasContext.java).
 * The variables for the JVM in `env` have the system properties. Throws ERR_CONFIG.
 */
export async function readServerSection(
  files: FileReader,
  location: string,
  listenerName: string,
  env: Readonly<Record<string, string | undefined>>
): Promise<LoginModule[]> {
  const path = /^file:(\/\/)?\/[^/]/i.test(location) ? fileURLToPath(location) : location.replace(/^file:/i, '')
  const sections = parseJaasFile(readSettingsFile(path, await readNamedFile(files, JAAS_FILE, path)).text, path)
  const section = sections.get(`${listenerName.toLowerCase()}.KafkaServer`) ?? sections.get('KafkaServer') ?? []
  const properties = new Map<string, string>(jvmProperties(env).map(({ key, text }) => [key, text])).set('/', sep)
  // Taken literally, the placeholder would be a password that everyone can guess.
  const expanded = (option: string, text: string): string =>
    text.replace(
      /\$\{([^{}]+)\}/g,
      (_, name: string) =>
        properties.get(name) ?? failSetting(`${path}: ${option} has a placeholder that no -D in KAFKA_OPTS sets`)
    )
  return section.map(({ className, options }) => ({
    className,
    options: new Map([...options].map(([option, text]) => [option, expanded(option, text)]))
  }))
}
