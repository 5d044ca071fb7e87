// Decides whether the other brokers have probably taken over this broker's partitions, although it cannot read that
// in the metadata. Its clients would otherwise stay until their own metadata expires, by default for five minutes. Pure.

/** The pings to one of the other live brokers. */
export interface PeerContact {
  /** For how long it has not answered. 0 for a broker that is not pinged. */
  readonly waitMs: number
  /** Its address has no listener, so its process has ended, and takes over nothing. */
  readonly isRefused: boolean
  /** Its last answer came from metadata that is newer than this broker's, and in which this broker is fenced. */
  readonly hasFencedThisBroker: boolean
  readonly isOnThisMachine: boolean
}

export interface Contacts {
  readonly peers: readonly PeerContact[]
  /** Since a controller last answered a heartbeat. */
  readonly controllerWaitMs: number
  /** The longest recent pause of this process, or usual time of a ping. Overloaded brokers pause about as long. */
  readonly pauseMs: number
}

/** A silence counts only if it lasts this many times as long as a recent pause. */
const PAUSE_FACTOR = 4
/** The silence of a single broker does not tell which of the two is cut off. */
const SILENT_PEERS_MIN = 2

/** `timeoutMs` is the silence after which the controller moves a broker's leaderships. */
export function isIsolated({ peers, controllerWaitMs, pauseMs }: Contacts, timeoutMs: number): boolean {
  const limitMs = Math.max(timeoutMs, PAUSE_FACTOR * pauseMs)
  if (controllerWaitMs >= limitMs && peers.some(each => each.hasFencedThisBroker)) return true
  const elsewhere = peers.filter(each => !each.isOnThisMachine)
  const judged = elsewhere.length > 0 ? elsewhere : peers
  return judged.length >= SILENT_PEERS_MIN && judged.every(each => each.waitMs >= limitMs && !each.isRefused)
}
