"""Files, text, imports and processes of the operating system. Nothing here simulates."""
