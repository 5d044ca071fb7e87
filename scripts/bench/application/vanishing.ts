// Drops the packets for a node's ports, so that connections to it are neither accepted nor refused, and nothing that is
// sent to it is acknowledged. A frozen process is different: its system still does both.
import assert from 'node:assert'
import { execFileSync } from 'node:child_process'
import { CONTROLLER_STEP } from '../../../clients/launch/processes/layout.ts'
import type { Place } from '../../../clients/launch/processes/watch.ts'
import { isInOwnNamespace } from '../namespace.ts'

export const NAMESPACE_SET_UP = 'tc qdisc add dev lo ingress'

// The filter is classic BPF, because small kernels have neither a firewall nor tc's action `drop`.
const LOAD_16_BITS = 0x28
const JUMP_IF_EQUAL = 0x15
const RETURN = 0x06
const DROP = 2
const NEXT_FILTER = 0xffffffff
/** After the headers of Ethernet and IPv4, and the source port. */
const DESTINATION_PORT_AT = 14 + 20 + 2

/** Returns the function that lets the packets pass again. */
export function dropPacketsOf({ port }: Place): () => void {
  assert(isInOwnNamespace(), "the machine's own network must stay as it is")
  const program = [
    `${LOAD_16_BITS} 0 0 ${DESTINATION_PORT_AT}`,
    `${JUMP_IF_EQUAL} 1 0 ${port}`,
    `${JUMP_IF_EQUAL} 0 1 ${port + CONTROLLER_STEP}`,
    `${RETURN} 0 0 ${DROP}`,
    `${RETURN} 0 0 ${NEXT_FILTER}`
  ]
  const filter = ['dev', 'lo', 'ingress', 'protocol', 'ip', 'pref', String(port)]
  execFileSync('tc', ['filter', 'add', ...filter, 'bpf', 'direct-action', 'bytecode', `${program.length},${program}`])
  return () => void execFileSync('tc', ['filter', 'del', ...filter])
}
