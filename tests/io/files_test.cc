// Files of an Io: what reaches the disk, what comes back, and how failures look.
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "engine/io/buffer.h"
#include "engine/io/make_io.h"
#include "engine/io/metadata_io.h"
#include "tests/io/fixture.h"

namespace sluice::io {
namespace {

using FilesTest = IoTest;

/// A socket that lingers stands for a file whose last close() waits for the filesystem.
TEST(SlowCalls, S23_ACloseThatBlocksIsCounted) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0), fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const name = reinterpret_cast<sockaddr*>(&address);
  ASSERT_EQ(::bind(listener, name, size), 0);
  ASSERT_EQ(::listen(listener, 1), 0);
  ASSERT_EQ(::getsockname(listener, name, &size), 0);
  ASSERT_EQ(::connect(fd, name, size), 0);
  const std::vector<char> bytes(1u << 20);
  while (::send(fd, bytes.data(), bytes.size(), MSG_DONTWAIT) > 0) {
  }
  const linger one_second{1, 1};
  ASSERT_EQ(::setsockopt(fd, SOL_SOCKET, SO_LINGER, &one_second, sizeof one_second), 0);

  int error = 0;
  const auto io = make_io({}, error).value();
  io->close(Handle{fd});
  EXPECT_GE(MetadataIo::of(*io)->slow_calls().sum_ns, 500'000'000u);
  ::close(listener);
}

TEST_F(FilesTest, DirectDurableWriteReadsBack) {
  const std::int32_t opened = open_result(path("segment"), {.create = true, .direct = true});
  if (opened == -EINVAL) GTEST_SKIP() << "this file system has no O_DIRECT";
  ASSERT_GE(opened, 0);
  const Handle file{opened};
  AlignedBuffer out(8192);
  AlignedBuffer in(8192);
  std::fill(out.span().begin(), out.span().end(), std::byte{0x5a});

  EXPECT_EQ(write(file, out.span(), 4096, true), 8192);
  EXPECT_EQ(read(file, in.span(), 4096), 8192);
  EXPECT_TRUE(std::ranges::equal(in.span(), out.span()));
  EXPECT_EQ(read(file, in.span(), 0), 8192);
  EXPECT_EQ(in.span()[0], std::byte{0});  // the hole before it

  // Not a multiple of 4,096: refused, not rounded.
  EXPECT_EQ(write(file, out.span().subspan(0, 100), 0, true), -EINVAL);
  io_->close(file);
}

TEST_F(FilesTest, DroppingTheCacheLosesNothing) {
  const Handle file = open(path("snapshot"), {.create = true});
  const std::vector<std::byte> out(8192, std::byte{0x5a});
  EXPECT_EQ(write(file, out, 0, /*durable=*/true), 8192);
  EXPECT_EQ(write(file, out, 8192, /*durable=*/false), 8192);
  io_->drop_cached(file);
  std::vector<std::byte> in(16384);
  EXPECT_EQ(read(file, in, 0), 16384);
  EXPECT_EQ(std::ranges::count(in, std::byte{0x5a}), 16384);
  io_->close(file);
}

// The kernel finishes writes of a killed process after it has closed its files.
TEST_F(FilesTest, AFileIsInUseUntilTheLastOperationOnItIsDone) {
  const std::string pipe = path("pipe");
  ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
  EXPECT_FALSE(io_->in_use(pipe.c_str()));
  const Handle first = open(pipe, {.in_use = true});
  const Handle second = open(pipe, {.in_use = true});
  const Handle writer = open(pipe, {});
  EXPECT_TRUE(io_->in_use(pipe.c_str()));
  io_->close(second);
  EXPECT_TRUE(io_->in_use(pipe.c_str()));

  std::array<std::byte, 8> buffer{};
  Op pending, idle;
  io_->read(pending.completion, first, buffer, 0);
  io_->timer(idle.completion, io_->now_ns());
  await(idle);  // the read is in the kernel now
  io_->close(first);
  EXPECT_TRUE(io_->in_use(pipe.c_str()));
  EXPECT_EQ(write(writer, bytes_of("x"), 0), 1);
  EXPECT_EQ(await(pending), 1);
  for (int i = 0; i < 1000 && io_->in_use(pipe.c_str()); ++i) {
    io_->timer(idle.completion, io_->now_ns() + 1'000'000);
    await(idle);
  }
  EXPECT_FALSE(io_->in_use(pipe.c_str()));
  io_->close(writer);
}

TEST_F(FilesTest, ReadsThatHangDelayNoWrite) {
  ASSERT_EQ(::mkfifo(path("pipe").c_str(), 0600), 0);
  const Handle pipe = open(path("pipe"), {});
  std::array<Op, 64> reads;
  std::array<std::byte, 64> got{};
  for (std::size_t i = 0; i < reads.size(); ++i)
    io_->read(reads[i].completion, pipe, {&got[i], 1}, 0);
  const Handle file = open(path("file"));
  EXPECT_EQ(write(file, bytes_of("entry"), 0, /*durable=*/true), 5);
  EXPECT_EQ(io_->pending(), reads.size());
  EXPECT_EQ(write(pipe, bytes_of(std::string(64, 'x')), 0), 64);
  for (Op& op : reads) EXPECT_EQ(await(op), 1);
  io_->close(file);
  io_->close(pipe);
}

TEST_F(FilesTest, TheTraitsOfAFileAreThoseThatItsWritesHave) {
  const Handle file = open(path("file"));
  io_->close(file);
  const FileTraits traits = io_->file_traits(path("file").c_str());
  const std::int32_t direct = open_result(path("file"), {.direct = true});
  EXPECT_EQ(traits.direct_bytes != 0, direct >= 0);
  if (direct < 0) return;
  AlignedBuffer bytes(64u << 10);
  EXPECT_GT(write(Handle{direct}, bytes.span().first(traits.direct_bytes), 0), 0);
  io_->close(Handle{direct});
}

TEST_F(FilesTest, AnUnknownFilesystemCountsAsOneWithAJournal) {
  EXPECT_TRUE(io_->file_traits(path("missing").c_str()).has_journal);
  EXPECT_TRUE(io_->file_traits("/proc").has_journal);
}

TEST_F(FilesTest, ReadIsShortAtTheEndAndZeroPastIt) {
  const Handle file = open(path("file"));
  ASSERT_EQ(write(file, bytes_of("hello"), 0), 5);
  std::vector<std::byte> buffer(16);
  EXPECT_EQ(read(file, buffer, 2), 3);
  EXPECT_EQ(text_of(std::span(buffer).first(3)), "llo");
  EXPECT_EQ(read(file, buffer, 5), 0);
  EXPECT_EQ(read(file, buffer, 1 << 20), 0);
  io_->close(file);
}

TEST_F(FilesTest, RenameReplacesAndUnlinkRemoves) {
  const Handle file = open(path("new"));
  ASSERT_EQ(write(file, bytes_of("new"), 0), 3);
  io_->close(file);
  io_->close(open(path("old")));

  const std::string from = path("new");
  const std::string to = path("old");
  Op op;
  io_->rename(op.completion, from.c_str(), to.c_str());
  EXPECT_EQ(await(op), 0);
  int error = 0;
  EXPECT_EQ(io_->file_size(to.c_str(), error), 3u);
  EXPECT_EQ(io_->list_directory(directory_.c_str(), error)->size(), 1u);

  io_->unlink(op.completion, to.c_str());
  EXPECT_EQ(await(op), 0);
  io_->unlink(op.completion, to.c_str());
  EXPECT_EQ(await(op), -ENOENT);
}

TEST_F(FilesTest, TwoFilesExchangeTheirNames) {
  const std::string one = path("one"), other = path("other");
  const Handle file = open(one);
  ASSERT_EQ(write(file, bytes_of("one"), 0), 3);
  io_->close(file);
  Op op;
  ASSERT_TRUE(io_->exchange(op.completion, one.c_str(), other.c_str()));
  EXPECT_EQ(await(op), -ENOENT);

  io_->close(open(other));
  ASSERT_TRUE(io_->exchange(op.completion, one.c_str(), other.c_str()));
  EXPECT_EQ(await(op), 0);
  int error = 0;
  EXPECT_EQ(io_->file_size(one.c_str(), error), 0u);
  EXPECT_EQ(io_->file_size(other.c_str(), error), 3u);
}

// S33: a name is durable only when its directory was synced.
TEST_F(FilesTest, S33_DirectoryAndFileAreSynced) {
  const Handle file = open(path("file"));
  const Handle directory = open(directory_, {.directory = true});
  Op op;
  io_->sync(op.completion, file);
  EXPECT_EQ(await(op), 0);
  io_->sync(op.completion, directory);
  EXPECT_EQ(await(op), 0);
  io_->close(directory);
  io_->close(file);
}

TEST_F(FilesTest, FailuresAreNegativeErrno) {
  EXPECT_EQ(open_result(path("absent"), {}), -ENOENT);
  EXPECT_EQ(open_result(path("absent/file"), {.create = true}), -ENOENT);
  io_->close(open(path("file"), {.create = true, .exclusive = true}));
  EXPECT_EQ(open_result(path("file"), {.create = true, .exclusive = true}), -EEXIST);
  EXPECT_EQ(open_result(path("file"), {.directory = true}), -ENOTDIR);

  const Handle file = open(path("file"), {.read_only = true});
  EXPECT_EQ(write(file, bytes_of("x"), 0), -EBADF);
  io_->close(file);
}

TEST_F(FilesTest, AllocatedBlocksReadAsZerosAndAreTaken) {
  const Handle file = open(path("file"));
  Op op;
  io_->allocate(op.completion, file, 1u << 20);
  const std::int32_t result = await(op);
  if (result == -EOPNOTSUPP) GTEST_SKIP() << "this file system cannot allocate";
  ASSERT_EQ(result, 0);
  struct stat status{};
  ASSERT_EQ(::stat(path("file").c_str(), &status), 0);
  EXPECT_EQ(status.st_size, 1 << 20);
  EXPECT_GE(status.st_blocks * 512, 1 << 20);
  std::vector<std::byte> buffer(4096, std::byte{1});
  EXPECT_EQ(read(file, buffer, (1u << 20) - 4096), 4096);
  EXPECT_EQ(std::ranges::count(buffer, std::byte{0}), 4096);
  io_->close(file);
}

// S36: a full disk is a result like others. /dev/full answers every write so.
TEST_F(FilesTest, S36_NoSpaceIsReported) {
  const Handle file = open("/dev/full", {});
  EXPECT_EQ(write(file, bytes_of("x"), 0), -ENOSPC);
  io_->close(file);
}

TEST_F(FilesTest, OtherUsersCannotReadALog) {
  const mode_t before = ::umask(0);
  int error = 0;
  const auto mode_of = [&](const char* name) {
    struct stat about{};
    EXPECT_EQ(::stat(path(name).c_str(), &about), 0);
    return about.st_mode & 07777;
  };
  ASSERT_TRUE(io_->make_directory(path("directory").c_str(), error));
  io_->close(open(path("file")));
  const auto lock = io_->lock_file(path("lock").c_str(), error);
  ASSERT_TRUE(lock);
  io_->close(*lock);
  EXPECT_EQ(mode_of("directory"), 0750);
  EXPECT_EQ(mode_of("file"), 0640);
  EXPECT_EQ(mode_of("lock"), 0640);
  ::umask(before);
}

TEST_F(FilesTest, DirectoriesAreMadeOnceAndListed) {
  int error = 0;
  EXPECT_TRUE(io_->make_directory(path("a").c_str(), error).has_value());
  EXPECT_TRUE(io_->make_directory(path("a").c_str(), error).has_value());
  EXPECT_EQ(error, 0);
  io_->close(open(path("file")));
  EXPECT_EQ(io_->make_directory(path("file").c_str(), error).error(), Errc::kIo);
  EXPECT_EQ(error, EEXIST);
  EXPECT_EQ(io_->make_directory(path("x/y").c_str(), error).error(), Errc::kIo);
  EXPECT_EQ(error, ENOENT);

  auto names = io_->list_directory(directory_.c_str(), error);
  ASSERT_TRUE(names.has_value());
  std::ranges::sort(*names);
  EXPECT_EQ(*names, (std::vector<std::string>{"a", "file"}));
  EXPECT_EQ(io_->list_directory(path("absent").c_str(), error).error(), Errc::kIo);
  EXPECT_EQ(error, ENOENT);
  EXPECT_EQ(io_->file_size(path("absent").c_str(), error).error(), Errc::kIo);
  EXPECT_EQ(error, ENOENT);
}

TEST(AlignedBuffer, IsAlignedRoundedUpAndZeroed) {
  for (const bool huge : {false, true}) {
    AlignedBuffer buffer((std::size_t{4} << 20) + 1, huge);
    EXPECT_EQ(reinterpret_cast<std::uintptr_t>(buffer.data()) % AlignedBuffer::kAlignment, 0u);
    EXPECT_EQ(buffer.size_bytes(), (std::size_t{4} << 20) + 4096);
    EXPECT_TRUE(std::ranges::all_of(buffer.span(), [](std::byte b) { return b == std::byte{0}; }));
  }
}

TEST(AlignedBuffer, MovesItsPages) {
  AlignedBuffer first(4096);
  first.data()[7] = std::byte{1};
  AlignedBuffer second(std::move(first));
  EXPECT_EQ(second.data()[7], std::byte{1});
  AlignedBuffer third;
  third = std::move(second);
  EXPECT_EQ(third.size_bytes(), 4096u);
  EXPECT_EQ(third.data()[7], std::byte{1});
}

}  // namespace
}  // namespace sluice::io
