import{a as o}from"./chunk-RN7EXHCF.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{o as completeProtection};
