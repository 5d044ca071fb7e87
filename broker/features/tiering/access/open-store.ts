// Opens a real store. This file and the code of the stores are loaded only when one is used.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Files } from '../../../../storage/files/files.ts'
import { DirectoryStore } from '../../../../storage/store/directory-store.ts'
import { type Environment, withVariables } from '../../../../storage/store/s3/location.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { readSettingsFile } from '../../../config/sources/file-text.ts'
import type { Clock, Random } from '../../../runtime/clock.ts'
import { readTrustStore } from '../../../security/certificates/stores.ts'
import type { StoreSettings } from './store-settings.ts'

export interface OpenOptions {
  readonly clock: Clock
  readonly random: Random
  readonly files: Pick<Files, 'readFile' | 'skipsSyncs'>
  readonly env?: Environment
  readonly knownFolder?: () => string | null
  readonly onRetry?: () => void
}

/** Sends no request. Throws ERR_CONFIG for a wrong variable. The timers of `clock` may not keep a process alive, so a
 *  command needs `keepingAlive` around its calls. */
export async function openStore(settings: StoreSettings, options: OpenOptions): Promise<ObjectStore> {
  const { address, ...rest } = settings
  const { files, env = process.env } = options
  if (address.kind === 'file') return new DirectoryStore(address, { ...options, ...rest, skipsSyncs: files.skipsSyncs })
  const { S3Store } = await import('../../../../storage/store/s3/s3-store.ts')
  const complete = withVariables(address, env)
  const { authorityFile } = complete
  return new S3Store(complete, {
    ...options,
    ...rest,
    env,
    async readText(file) {
      const bytes = await files.readFile(file)
      return bytes && readSettingsFile(file, bytes).text
    },
    async authorities() {
      if (authorityFile === undefined) return null
      const name = `the CA certificate ${authorityFile}`
      const bytes = await files.readFile(authorityFile)
      if (bytes === null) throw new MoldauError('ERR_CONFIG', `${name} does not exist`)
      return await readTrustStore({ type: 'PEM', bytes, password: null, keyPassword: null, name })
    }
  })
}
