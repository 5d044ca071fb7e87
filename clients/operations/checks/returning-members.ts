// Finds clients that repeatedly leave and rejoin a consumer or streams group. Counting rebalances says little about
// these group types, because every join or leave counts as a rebalance while the other members keep reading.

export interface MemberChange {
  readonly group: string
  readonly memberId: string
  /** The client id and host. Null if the member has left. */
  readonly client: string | null
}

export interface ReturningClient {
  readonly group: string
  readonly client: string
  returns: number
}

/** Counts how often each client rejoined the group after all members of that client had left. `changes` are in the
 *  order of the log. */
export function returningClients(changes: readonly MemberChange[]): readonly ReturningClient[] {
  const clients = new Map<string, ReturningClient & { readonly members: Set<string> }>()
  const membersOfClient = new Map<string, Set<string>>()
  for (const { group, memberId, client } of changes) {
    const memberKey = `${group}\0${memberId}`
    if (client === null) {
      membersOfClient.get(memberKey)?.delete(memberId)
      continue
    }
    const clientKey = `${group}\0${client}`
    const known = clients.get(clientKey)
    if (known?.members.size === 0) known.returns++
    const counted = known ?? { group, client, returns: 0, members: new Set<string>() }
    clients.set(clientKey, counted)
    membersOfClient.set(memberKey, counted.members.add(memberId))
  }
  return [...clients.values()]
}
