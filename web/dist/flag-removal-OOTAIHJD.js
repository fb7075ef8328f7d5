import{t as o}from"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{o as removeFlags};
