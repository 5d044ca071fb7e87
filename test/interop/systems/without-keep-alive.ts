// Loaded before the checks under Wine. Wine 8 lacks the socket option for the delay of TCP keep-alive, so a connection
// fails if its client sets that delay, as kafkajs and fetch do. The broker does not set it.
import { Socket } from 'node:net'

Socket.prototype.setKeepAlive = function (this: Socket) {
  return this
}
