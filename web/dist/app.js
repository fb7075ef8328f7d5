import"./chunk-CXV7HACC.js";
