// The reasons in a group's history are free text, but for one part that clients show apart. It has no field of its own
// on the wire, so its form is fixed here for both sides.

const LATE_MEMBERS = 'did not rejoin in time: '

/** The end of a reason, for members that were removed because they did not rejoin. Empty if there are none. */
export function lateMembersSuffix(members: readonly string[]): string {
  return members.length === 0 ? '' : `; ${LATE_MEMBERS}${members.join(', ')}`
}

/** Returns what `lateMembersSuffix` has added to a reason, without the separator. */
export function lateMembersIn(reason: string): string | null {
  const at = reason.indexOf(`; ${LATE_MEMBERS}`)
  return at < 0 ? null : reason.slice(at + '; '.length)
}
