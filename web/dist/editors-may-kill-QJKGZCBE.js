import{a as o}from"./chunk-Z6YXAKJ7.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{o as letEditorsKill};
