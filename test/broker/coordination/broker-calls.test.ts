// Requests between coordinators and partition leaders.

import { test } from 'tap'
import { BrokerCalls, type Link } from '../../../broker/coordination/broker-calls.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { PeerDenials } from '../../../broker/security/acls/peer-denials.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { TestClock } from '../../harness/clock.ts'

const LEVEL = 30
const BROKER = { brokerId: 2, brokerEpoch: 5 }

/** A link to a broker that never responds. */
class SilentLink implements Link {
  isClosed = false
  #reject: (error: Error) => void = () => {}

  send(): Promise<never> {
    return new Promise((_resolve, reject) => {
      this.#reject = reject
    })
  }

  close(): void {
    this.isClosed = true
    this.#reject(new MoldauError('ERR_CLOSED', 'the connection was closed'))
  }
}

/** Makes one call to a silent broker, whose registration then changes. */
function callAndChange(change: { fenced: 1; inControlledShutdown?: 1 }) {
  const clock = new TestClock()
  const metadata = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  metadata.commit([recordAt(LEVEL, 'RegisterBrokerRecord', { ...BROKER, fenced: false })], 1)
  const links: SilentLink[] = []
  const openLink = (): Link => {
    links.push(new SilentLink())
    return links.at(-1)!
  }
  const denials = new PeerDenials({ clock, logger: createLogger({ level: 'silent' }) })
  const calls = new BrokerCalls<string, object>(
    { clock, metadata, denials, openLink },
    {
      send: link => link.send(apiVersions, 0, {}).then(response => () => response)
    }
  )
  const call = () => {
    const result = calls.call(BROKER.brokerId, 'item')
    clock.endTurn()
    return result
  }
  const first = call()
  metadata.commit([recordAt(LEVEL, 'BrokerRegistrationChangeRecord', { ...BROKER, ...change })], 2)
  return { first, call, areClosed: () => links.map(each => each.isClosed) }
}

test('a call to a silent broker ends when that broker is fenced, and the next call takes a new link', async t => {
  const { first, call, areClosed } = callAndChange({ fenced: 1 })
  void call()
  t.strictSame(areClosed(), [true, false])
  t.equal(await first, null)
})

test('a broker that stops in order may still answer', async t => {
  t.strictSame(callAndChange({ fenced: 1, inControlledShutdown: 1 }).areClosed(), [false])
})
