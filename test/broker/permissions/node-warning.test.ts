// The warning about a node that is no super user.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Authorizer } from '../../../broker/security/acls/authorizer.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'

test('each node that is no super user is named in one warning', async t => {
  const { config } = loadConfig({ set: ['super.users=User:admin'] })
  const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const warned: string[] = []
  const logger = createLogger({ level: 'warn', to: { write: line => warned.push(JSON.parse(line).principal) } })
  const authorizer = new Authorizer({ config, metadata, logger, clock: systemClock })
  for (const principal of ['User:admin', 'User:one', 'User:two', 'User:one']) {
    authorizer.expectSuperUser({ principal, clientHost: '127.0.0.1' })
  }
  t.strictSame(warned, ['User:one', 'User:two'])
})
