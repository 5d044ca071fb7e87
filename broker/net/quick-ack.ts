// TCP_QUICKACK of Linux. Node.js does not expose it, so this module sets it through ffi-rs, which is loaded at the first use.
import type { Socket } from 'node:net'
import { type CallC, openCLibrary } from '../../protocol/records/c-library.ts'

const IPPROTO_TCP = 6
const TCP_QUICKACK = 12
const ON = Buffer.from(Int32Array.of(1).buffer)

let call: CallC | null | undefined

/** Sends the ACK that the system holds back for a response. The option does not last, so each ACK needs a call. Returns
 *  false for a closed socket, on other systems, and if the native part of ffi-rs is not installed. */
export function quickAck(socket: Socket): boolean {
  if (call === undefined) call = openCLibrary()
  const fd = (socket as { _handle?: { readonly fd: number } | null })._handle?.fd ?? -1
  return fd >= 0 && call?.('I32', 'setsockopt', fd, IPPROTO_TCP, TCP_QUICKACK, ON, ON.length) === 0
}
