import{t as o}from"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{o as removeFlags};
