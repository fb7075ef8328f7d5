import{a}from"./chunk-VOQLKCFU.js";import"./chunk-UVYZHRAU.js";import"./chunk-CW4EADN6.js";import"./chunk-3XZNVTAB.js";import"./chunk-IJXBJBI2.js";export{a as completeProtection};
