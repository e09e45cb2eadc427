// Mocha loads this before node-rdkafka's tests, in the package's folder. It avoids two races
// inside the client's disconnect(), which occur with any broker.
const { KafkaConsumer, Producer } = require(process.cwd());

const DRAIN_MS = 500;

// The poll timer keeps using the producer while another thread frees it, which can crash.
const disconnectProducer = Producer.prototype.disconnect;
Producer.prototype.disconnect = function (...args) {
  this.setPollInterval(0);
  return disconnectProducer.apply(this, args);
};

// The thread of the consume loop queues each record and end of partition for JavaScript. If one
// is still queued at the disconnect, the client crashes or hangs in rd_kafka_destroy. Pausing
// stops new ones. The client has no event for an empty queue, so the rest gets time to drain.
const looping = new WeakSet();
const { _consumeLoop: consumeLoop, disconnect: disconnectConsumer } = KafkaConsumer.prototype;
KafkaConsumer.prototype._consumeLoop = function (...args) {
  looping.add(this);
  return consumeLoop.apply(this, args);
};
KafkaConsumer.prototype.disconnect = function (...args) {
  if (!looping.delete(this)) {
    return disconnectConsumer.apply(this, args);
  }
  this.pause(this.assignments());
  setTimeout(() => disconnectConsumer.apply(this, args), DRAIN_MS);
  return this;
};
