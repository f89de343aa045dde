# Installs the Python package. The prefix is known only then, so the directory is chosen then: the first one
# below PREFIX/lib in which a python3 looks, or else that of Debian's packages.
install(CODE [[
  set(sluice_python_directory lib/python3/dist-packages)
  foreach(sluice_python "${CMAKE_INSTALL_PREFIX}/bin/python3" python3 /usr/bin/python3)
    execute_process(COMMAND ${sluice_python} -c "if True:
        import os, site, sys
        paths = [os.path.relpath(os.path.realpath(path), os.path.realpath(sys.argv[1]))
                 for path in [*site.getsitepackages(), site.getusersitepackages()] ]
        print(next(path for path in paths if path.startswith('lib')), end='')" "${CMAKE_INSTALL_PREFIX}/"
      OUTPUT_VARIABLE sluice_found RESULT_VARIABLE sluice_failed ERROR_QUIET)
    if(NOT sluice_failed)
      set(sluice_python_directory ${sluice_found})
      break()
    endif()
  endforeach()]] COMPONENT python)
install(DIRECTORY engine/python/sluice DESTINATION "\${sluice_python_directory}" COMPONENT python
        PATTERN __pycache__ EXCLUDE)
