// When a broker takes itself for isolated.
import { test } from 'tap'
import { type Contacts, isIsolated, type PeerContact } from '../../../broker/health/isolation.ts'

const HEARD: PeerContact = { waitMs: 0, isRefused: false, hasFencedThisBroker: false, isOnThisMachine: false }
const SILENT = { ...HEARD, waitMs: 1500 }

const judge = (peers: PeerContact[], rest: Partial<Contacts> = {}): boolean =>
  isIsolated({ peers, controllerWaitMs: 0, pauseMs: 0, ...rest }, 1500)

test('a broker is isolated if all others are silent, and could have taken over', async t => {
  t.ok(judge([SILENT, SILENT]))
  t.ok(judge([SILENT, SILENT, { ...HEARD, isOnThisMachine: true }]), 'its whole machine is cut off')
  t.notOk(judge([]))
  t.notOk(judge([SILENT]))
  t.notOk(judge([SILENT, HEARD]))
  t.notOk(judge([SILENT, { ...SILENT, isRefused: true }]))
  t.notOk(judge([SILENT, SILENT], { pauseMs: 400 }), 'an overload')
})

test('a fenced broker is isolated only if no controller answers it', async t => {
  const peers = [{ ...HEARD, hasFencedThisBroker: true }]
  t.ok(judge(peers, { controllerWaitMs: 1500 }))
  t.notOk(judge(peers))
  t.notOk(judge([HEARD], { controllerWaitMs: 60_000 }))
})
