sluice_test(codec_test LIBS sluice_codec SOURCES codec_test.cc)
