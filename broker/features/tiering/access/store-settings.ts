// All that the settings of a broker say about its store.
import { parseEndpoint, parseStoreUrl, type StoreAddress, urlOf } from '../../../../storage/store/address.ts'
import type { S3Options } from '../../../../storage/store/s3/bucket-client.ts'
import type { BrokerConfig } from '../../../config/config.ts'

export const STORE = 'moldau.remote.store'

export interface StoreSettings extends Pick<S3Options, 'keys' | 'asksInstance' | 'encryption'> {
  readonly address: StoreAddress
  readonly timeoutMs: number
}

export function isStoreSetting(name: string): boolean {
  return name === STORE || name.startsWith(`${STORE}.`)
}

/** Null if the settings name no store. */
export function namedStore(config: Pick<BrokerConfig, 'get'>): StoreSettings | null {
  return config.get(STORE) === '' ? null : storeSettingsOf(config, config.get(STORE))
}

/** Another bucket is looked for on the server of the named one, unless `url` says otherwise. Throws ERR_CONFIG. */
export function storeSettingsOf(config: Pick<BrokerConfig, 'get'>, url: string): StoreSettings {
  const given = parseStoreUrl(url)
  const named = config.get(STORE) === '' ? null : parseStoreUrl(config.get(STORE))
  const endpoint = config.get(`${STORE}.endpoint`)
  const region = config.get(`${STORE}.region`)
  const style = config.get(`${STORE}.path.style`)
  const authorityFile = config.get(`${STORE}.ssl.truststore.location`)
  const encryption = config.get(`${STORE}.encryption`)
  const ofSettings = {
    ...(endpoint && { endpoint: parseEndpoint(endpoint) }),
    ...(region && { region }),
    ...(style !== 'auto' && { pathStyle: style === 'true' }),
    ...(authorityFile && { authorityFile })
  }
  return {
    address: given.kind === 'file' ? given : { ...ofSettings, ...(named?.kind === 's3' && named), ...given },
    keys: {
      accessKeyId: config.get(`${STORE}.access.key.id`) ?? undefined,
      secretAccessKey: config.get(`${STORE}.secret.access.key`) ?? undefined,
      sessionToken: config.get(`${STORE}.session.token`) ?? undefined
    },
    asksInstance: config.get(`${STORE}.instance.metadata.enable`),
    encryption: { algorithm: encryption === 'auto' ? '' : encryption, keyId: config.get(`${STORE}.encryption.key.id`) },
    timeoutMs: config.get(`${STORE}.request.timeout.ms`)
  }
}

/** Two addresses with the same place are meant to have the same objects. */
export function placeOf(address: StoreAddress): string {
  return address.kind === 's3' && address.endpoint ? `${urlOf(address)} at ${address.endpoint}` : urlOf(address)
}
