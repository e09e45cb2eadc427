//! The newest value of each key of partition 0 of topics, read by rskafka with
//! its own decoders.
//!
//!     read BOOTSTRAP TOPIC... prints "TOPIC RECORDS KEYS SHA-256"
use std::collections::BTreeMap;
use std::error::Error;

use rskafka::client::partition::{OffsetAt, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder};
use sha2::{Digest, Sha256};

async fn read(client: &Client, topic: &str) -> Result<String, Box<dyn Error>> {
    let partition = client
        .partition_client(topic, 0, UnknownTopicHandling::Retry)
        .await?;
    let end = partition.get_offset(OffsetAt::Latest).await?;
    let mut table = BTreeMap::new();
    let (mut records, mut next) = (0, 0);
    while next < end {
        let (found, _) = partition.fetch_records(next, 1..1_000_000, 1000).await?;
        for r in found {
            next = r.offset + 1;
            table.insert(r.record.key, r.record.value);
            records += 1;
        }
    }
    let mut digest = Sha256::new();
    for (key, value) in &table {
        digest.update(key.as_deref().unwrap_or_default());
        digest.update(b"\t");
        digest.update(value.as_deref().unwrap_or_default());
        digest.update(b"\n");
    }
    Ok(format!(
        "{topic} {records} {} {:x}",
        table.len(),
        digest.finalize()
    ))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let bootstrap = args.next().ok_or("no bootstrap servers")?;
    let servers = bootstrap.split(',').map(String::from).collect();
    let client = ClientBuilder::new(servers).build().await?;
    for topic in args {
        println!("{}", read(&client, &topic).await?);
    }
    Ok(())
}
