import{t as o}from"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{o as removeFlags};
