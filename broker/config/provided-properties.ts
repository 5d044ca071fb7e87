// Keys, certificates and their passwords can come from config providers, and are renewed while the broker runs.
import type { BrokerConfig } from './config.ts'
import { namesFor } from './settings/of-listener.ts'
import { readList } from './settings/setting.ts'
import { withProvidedValues } from './sources/providers.ts'
import { mayBeSecret } from './sources/sources.ts'

/** The settings of a listener, with what the providers have at this moment for its `ssl.` settings. Throws ERR_CONFIG. */
export function currentPropertiesOf(config: BrokerConfig, listener: string): Map<string, string> {
  const properties = config.propertiesOf(listener)
  for (const key of [...properties.keys()].filter(each => each.startsWith('ssl.'))) {
    const [source] = namesFor(listener, key).flatMap(name => config.sourcesOf(name))
    if (source === undefined || source.origin === 'default') continue
    const text = source.origin === 'static' ? config.readAgain(source.key) : dynamicSecret(config, key, source.text)
    if (text !== null) properties.set(key, text.trim())
  }
  return properties
}

/**
 * An admin request may use the providers of the settings file, but only for secrets. An error message shows the value
 * of any other setting, and would disclose the broker's files.
 */
function dynamicSecret(config: BrokerConfig, key: string, text: string): string | null {
  if (!mayBeSecret(key)) return null
  const classes = readList(config.textOf('config.providers') ?? '').map(name => `config.providers.${name}.class`)
  const providers = ['config.providers', ...classes].flatMap(name => config.sourcesOf(name).slice(0, 1))
  const settings = new Map(providers.map(each => [each.key, each.text])).set(key, text)
  return withProvidedValues(settings, process.env).get(key) ?? null
}
