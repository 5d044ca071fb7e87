// Receives the first record of a TLS connection before OpenSSL gets the connection. A client that is silent, slow, or
// does not use TLS therefore causes no handshake, which saves memory and processor time.
import { MoldauError } from '../../protocol/failure.ts'
import type { ByteStream } from './network.ts'

/** RFC 8446, section 5.1: a record begins with its type, two bytes of version, and two bytes of length. */
const HANDSHAKE = 0x16
const HEAD_BYTES = 5
export const RECORD_BYTES_MAX = 16 * 1024

/** Resolves with all received bytes, and leaves the stream paused. Resolves with null if the stream has closed. Rejects
 *  with ERR_WRONG_PROTOCOL if the client does not use TLS. */
export function readClientHello(stream: ByteStream): Promise<Buffer | null> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0)
    const close = (): void => void stream.destroy()
    const onClose = (): void => resolve(null)
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk])
      const length = received.length < HEAD_BYTES ? 0 : received.readUInt16BE(3)
      const isTls = received[0] === HANDSHAKE && length <= RECORD_BYTES_MAX
      if (isTls && received.length < HEAD_BYTES + length) return
      stream.off('data', onData).off('end', close).off('close', onClose).pause()
      if (isTls) resolve(received)
      else reject(new MoldauError('ERR_WRONG_PROTOCOL', 'the client does not use TLS'))
    }
    stream.on('data', onData).on('end', close).on('close', onClose).resume()
  })
}
