# The same as sentinel.js, but a job of Sidekiq sets the key, and a worker in this process runs it: ruby sidekiq.rb PASSWORD PORT...
require "sidekiq"

password, *ports = ARGV
$stdout.sync = true
DONE = Queue.new

class SetKey
  include Sidekiq::Job

  def perform(key)
    Sidekiq.redis do |redis|
      redis.call("SET", key, 1)
      DONE << redis.call("EXISTS", *(0..3).map { |digit| "#{key.chop}#{digit}" })
    end
  end
end

Sidekiq.configure_embed do |config|
  config.redis = {name: "mymaster", password: password, sentinels: ports.map { |port| {host: "127.0.0.1", port: Integer(port)} }}
  config.logger = Logger.new($stderr, level: :warn)
end.run

$stdin.each_line(chomp: true) do |key|
  SetKey.perform_async(key)
  puts DONE.pop
end
